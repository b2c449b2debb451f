// The C++ headers must compile with -fno-exceptions. Compilers check a template only when it is
// instantiated, so this also instantiates those that applications use.
#include <ginnel/ginnel.h>
#include <ginnel/memberlist.h>
#include <ginnel/sim.h>

template class ginnel::Result<int, ginnel::Error>;
template class ginnel::Result<void, ginnel::Error>;
template class ginnel::Future<ginnel::Result<int, ginnel::Error>>;
