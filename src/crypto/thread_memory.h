#pragma once

namespace ginnel::crypto {

// Frees the 200 KiB that the calling thread may hold for encryption. Its next large packet
// allocates them again, so call this when the thread has become idle. Thread-safe.
void release_thread_memory();

}  // namespace ginnel::crypto
