// Chunked file transfer. Each chunk is a separate request, so only one chunk has to be retried
// after a network failure.
//
// usage: file NAME serve FILE        serve FILE until stdin is closed
//        file NAME fetch PEER FILE   download from PEER into FILE
#include <ginnel/ginnel.h>

#include <cstdio>
#include <fstream>
#include <iostream>
#include <string>

namespace {

using namespace std::chrono_literals;

constexpr std::size_t kChunkBytes = std::size_t{256} << 10;

// Replies with the chunk at the requested offset. An empty reply means EOF.
void handle_request(std::ifstream& file, const ginnel::Request& request) {
  std::string chunk(kChunkBytes, '\0');
  file.clear();
  file.seekg(std::stoll("0" + request.text()));
  file.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
  chunk.resize(static_cast<std::size_t>(file.gcount()));
  (void)request.reply(chunk);
}

int serve(ginnel::Node& node, const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    std::cerr << "file: cannot read " << path << "\n";
    return 1;
  }
  const auto subscription =
      node.on_request("file", [&](const auto& r) { handle_request(file, r); });
  std::cout << "ready" << std::endl;
  for (std::string line; std::getline(std::cin, line);) continue;
  return 0;
}

int fetch(ginnel::Node& node, const std::string& peer, const std::string& path) {
  std::ofstream file(path, std::ios::binary);
  for (std::size_t size = 0;;) {
    auto chunk = node.request(peer, "file", std::to_string(size), 20s).get();
    if (!chunk) chunk = node.request(peer, "file", std::to_string(size), 20s).get();
    if (!chunk) {
      std::cerr << "file: " << chunk.error().text << "\n";
      return 1;
    }
    if (chunk->data().empty()) {
      std::cout << size << " bytes" << std::endl;
      return file.flush() ? 0 : 1;
    }
    file << chunk->text();
    size += chunk->data().size();
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::string command = argc > 3 ? argv[2] : "";
  if ((command != "serve" || argc != 4) && (command != "fetch" || argc != 5)) {
    std::cerr << "usage: file NAME serve FILE | file NAME fetch PEER FILE\n";
    return 2;
  }
  auto node = ginnel::Node::join({.token = ginnel::token_from_env(), .name = argv[1]}).get();
  if (!node) {
    std::cerr << "file: " << node.error().text << "\n  " << node.error().hint << "\n";
    return 1;
  }
  return command == "serve" ? serve(*node, argv[3]) : fetch(*node, argv[3], argv[4]);
}
