// A Python interpreter that contains the sanitizers' runtime, so that it can load a sanitized
// library. LD_PRELOAD would also affect every program that a test starts.
int Py_BytesMain(int argc, char** argv);

// Python does not free its memory on exit.
int __lsan_is_turned_off(void) { return 1; }

int main(int argc, char** argv) { return Py_BytesMain(argc, argv); }
