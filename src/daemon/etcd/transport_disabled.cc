// Used when GINNEL_WITH_ETCD is off.
#include "daemon/etcd/transport.h"

namespace ginnel::etcd {

Result<std::unique_ptr<Transport>, Error> Transport::open(Options) {
  return Fail(Error{Errc::kConfigValue, "hub.etcd is set, but this build has no etcd support",
                    "rebuild with -DGINNEL_WITH_ETCD=ON"});
}

}  // namespace ginnel::etcd
