// An HTTP server and client of Boost.Beast on a node's sockets. The server uses the C++ API and
// answers one request with the caller's name. The client uses the C API and prints the response.
//
// usage: beast_peer serve DIR PORT | beast_peer get DIR PORT
#include <ginnel/ginnel.h>
#include <ginnel/ginnel_c.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <iostream>

namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;

int serve(const char* dir, std::uint16_t port) {
  auto node = ginnel::Node::attach({.dir = dir}).value();
  auto listener = node.listen(port).value();
  std::cout << "ready" << std::endl;
  asio::io_context context;
  asio::local::stream_protocol::acceptor acceptor(context, {}, listener.socket.release());
  auto socket = acceptor.accept();
  boost::beast::flat_buffer buffer;
  http::request<http::string_body> request;
  http::read(socket, buffer, request);
  const std::string caller = node.whois(socket.native_handle()).value().name;
  http::response<http::string_body> response(http::status::ok, 10, "hello, " + caller);
  http::write(socket, response);  // the end of file delimits the body
  return 0;
}

int get(const char* dir, std::uint16_t port) {
  ginnel_error error{};
  error.size = sizeof error;
  const ginnel_attach_options options{sizeof options, dir, GINNEL_LOOP_MANAGED, 0, 0};
  ginnel_node* const node = ginnel_await_node(ginnel_attach(&options), &error);
  ginnel_future* const dialing = ginnel_dial(node, "@any", port, 60'000);
  const ginnel_result* const dialed = ginnel_future_wait(dialing, -1);
  if (dialed->error) throw std::runtime_error(dialed->error->text);
  asio::io_context context;
  asio::ip::tcp::socket socket(context, asio::ip::tcp::v4(), dialed->fd);
  ginnel_future_free(dialing);
  http::request<http::string_body> request(http::verb::get, "/", 10);
  request.set(http::field::host, "web");
  http::write(socket, request);
  boost::beast::flat_buffer buffer;
  http::response<http::string_body> response;
  http::read(socket, buffer, response);
  std::cout << response.body() << std::endl;
  ginnel_close(node);
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  const auto port = static_cast<std::uint16_t>(std::stoi(argv[3]));
  return std::string_view(argv[1]) == "serve" ? serve(argv[2], port) : get(argv[2], port);
}
