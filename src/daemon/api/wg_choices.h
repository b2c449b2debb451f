// Turns the options of `ginnel wg export` into a client's settings, and these into its resolvers.
// Sans-I/O. All errors are kUsage.
#pragma once
#include "local_api/doc/wg_client.h"
#include "proto/records/bodies.h"

namespace ginnel::daemon {

Error export_usage_error(const doc::WgExportRequest& request, const std::string& reason,
                         std::string hint);

// Applies the options in `request` to the client's `previous` settings, and keeps the others.
Result<records::WgChoices, Error> merge_choices(const doc::WgExportRequest& request,
                                                records::WgChoices previous);

// Applies the DNS choices to what the gateway offers in `settings`, and returns the profile of the
// result, without Id, key and gateway. Fails if a client of an exit node would send queries outside
// the tunnel, or if a fallback resolver would fail together with the gateway.
Result<records::WgProfile, Error> apply_choices(const doc::WgExportRequest& request,
                                                const records::WgChoices& choices,
                                                doc::WgExport& settings);

// Names the lines in which two exports differ. `after` must have its settings.
std::string describe_changes(const records::WgProfile& before, const records::WgProfile& after);

}  // namespace ginnel::daemon
