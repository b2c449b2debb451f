// The gateway's connections are those of the bridge.
#pragma once
#include "bridge/connection.h"

namespace ginnel::gateway {

using bridge::Connection;
using bridge::DialResult;
using bridge::Waker;

}  // namespace ginnel::gateway
