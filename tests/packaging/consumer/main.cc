// Links the whole embedded node, and catches an error that it reports.
#include <ginnel/ginnel.h>

int main() {
  try {
    ginnel::Node::join({.token = "malformed", .name = "alice", .dir = "alice"}).value();
  } catch (const ginnel::BadResult& failure) {
    return failure.error().code == ginnel::Errc::kTokenMalformed ? 0 : 1;
  }
  return 1;
}
