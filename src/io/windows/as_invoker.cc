// Only the `ginnel` program acts as another user, and it is not built for Windows.
#include "io/as_invoker.h"

#include "base/assert.h"

namespace ginnel::io {

AsInvoker::AsInvoker() : has_switched_(false) {}
AsInvoker::AsInvoker(const std::filesystem::path&) : AsInvoker() {}
AsInvoker::~AsInvoker() { GINNEL_ASSERT(!has_switched_); }

}  // namespace ginnel::io
