// Request/reply: a server that adds numbers, and its client.
//
// usage: request NAME                serve sums ("3 4" -> "7") until stdin is closed
//        request NAME PEER NUMBER…   request a sum from PEER and print it
#include <ginnel/ginnel.h>

#include <iostream>
#include <sstream>
#include <string>

namespace {

using namespace std::chrono_literals;

void handle_request(const ginnel::Request& request) {
  std::istringstream numbers(request.text());
  long sum = 0;
  for (long number = 0; numbers >> number;) sum += number;
  if (!numbers.eof()) return (void)request.fail(1, "expected integers");
  (void)request.reply(std::to_string(sum));
}

int serve(ginnel::Node& node) {
  const auto subscription = node.on_request("sum", handle_request);
  std::cout << "ready" << std::endl;
  for (std::string line; std::getline(std::cin, line);) continue;
  return 0;
}

int request_sum(ginnel::Node& node, const std::string& peer, const std::string& numbers) {
  const auto reply =
      node.request(peer, "sum", numbers, 20s, {.if_unserved = ginnel::IfUnserved::kWait}).get();
  if (!reply) {
    std::cerr << "request: " << reply.error().text << "\n  " << reply.error().hint << "\n";
    return 1;
  }
  std::cout << reply->text() << "\n";
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: request NAME [PEER NUMBER…]\n";
    return 2;
  }
  auto node = ginnel::Node::join({.token = ginnel::token_from_env(), .name = argv[1]}).get();
  if (!node) {
    std::cerr << "request: " << node.error().text << "\n  " << node.error().hint << "\n";
    return 1;
  }
  if (argc < 3) return serve(*node);
  std::string numbers;
  for (int i = 3; i < argc; ++i) numbers += std::string(argv[i]) + " ";
  if (!numbers.empty()) numbers.pop_back();
  return request_sum(*node, argv[2], numbers);
}
