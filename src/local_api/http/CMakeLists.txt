# The HTTP client, and the parts of requests and responses that the server shares with it.
if(NOT WIN32)
  set(linux_sources client.cc)
endif()
ginnel_module(local_api_http COLD
  SOURCES error_document.cc http_client.cc page.cc percent_encoding.cc ${linux_sources}
  DEPS ginnel_doc ginnel_http ginnel_io
  TESTS error_document_test.cc http_client_test.cc page_test.cc percent_encoding_test.cc)
