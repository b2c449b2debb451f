// Leader election with a distributed lock. The holder of the lock `leader` increments a counter in
// FILE while the others wait.
//
// usage: leader NAME FILE   (runs until stdin is closed)
//
// After a process pause or a partition, two programs may both act as leader. The file therefore
// stores the highest fencing token seen and rejects writes with a lower one. In SQL: "UPDATE …
// WHERE fence <= :fence".
#include <ginnel/ginnel.h>

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include <fstream>
#include <iostream>

namespace {

using namespace std::chrono_literals;

// Returns false if the file holds a higher fencing token.
bool increment_counter(const std::string& file, std::uint64_t fence) {
  const int guard = ::open((file + ".guard").c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0666);
  ::flock(guard, LOCK_EX);  // makes the read-modify-write atomic
  std::uint64_t max_fence = 0;
  std::uint64_t count = 0;
  std::ifstream(file) >> max_fence >> count;
  const bool accepted = fence >= max_fence;
  if (accepted) std::ofstream(file) << fence << " " << count + 1 << "\n";
  ::close(guard);
  return accepted;
}

bool stdin_closed(std::chrono::milliseconds timeout) {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  char byte = 0;
  return ::poll(&input, 1, static_cast<int>(timeout.count())) > 0 &&
         ::read(STDIN_FILENO, &byte, 1) <= 0;
}

void lead(const ginnel::Lock& lock, const std::string& file) {
  std::cout << "became leader with fence " << lock.fence() << std::endl;
  while (lock.is_held() && !stdin_closed(100ms)) {
    if (!increment_counter(file, lock.fence())) break;
  }
  std::cout << "stepped down" << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: leader NAME FILE\n";
    return 2;
  }
  auto node = ginnel::Node::join({.token = ginnel::token_from_env(), .name = argv[1]}).get();
  if (!node) {
    std::cerr << "leader: " << node.error().text << "\n  " << node.error().hint << "\n";
    return 1;
  }
  while (!stdin_closed(0ms)) {
    if (const auto lock = node->lock("leader", 1s).get()) lead(*lock, argv[2]);
  }
}
