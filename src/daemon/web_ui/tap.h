// In-process Responders, which let the web UI call the same handlers as the CLI.
//
//   fetch({"GET", "/v1/status"}, tap([](std::string document) { … }));
#pragma once
#include "local_api/server/message.h"

namespace ginnel::web_ui {

using DocumentSink = std::function<void(std::string document)>;

// Passes the response or error document to `sink`, on the responding thread.
local_api::Responder tap(DocumentSink sink);
// Passes each streamed line to `sink`. The stream's lifetime is tied to `client`.
local_api::Responder tap_for(const local_api::Responder& client, DocumentSink sink);

}  // namespace ginnel::web_ui
