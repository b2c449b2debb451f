// The TCP switch's connections are those of the bridge.
#pragma once
#include "bridge/connection.h"

namespace ginnel::tcp_switch {

using bridge::Connection;
using bridge::DialResult;
using bridge::Waker;

}  // namespace ginnel::tcp_switch
