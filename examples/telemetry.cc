// The sensor of telemetry.py in C++: sends each line of standard input as a durable message.
//
// usage: GINNEL_TOKEN=... telemetry NAME
#include <ginnel/ginnel.h>

#include <iostream>

int main(int argc, char** argv) try {
  if (argc != 2) throw std::invalid_argument("usage: telemetry NAME");
  constexpr std::chrono::weeks kTtl{1};
  const auto report = [](const ginnel::Expired& expired) {
    std::cerr << "expired " << expired.id << ": " << expired.error.text << '\n';
  };

  auto node = ginnel::Node::join({.token = ginnel::token_from_env(), .name = argv[1]}).value();
  auto outbox = node.open_outbox({.on_expired = report}).value();
  for (std::string line; std::getline(std::cin, line);) {
    outbox.send("collector", "tele.temperature", line, {.ttl = kTtl}).get().value();
    std::cout << "stored " + line << std::endl;
  }
  outbox.flush(kTtl).value();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
