# The programs that test_wine.py runs.
add_executable(conformance ../integration/programs/conformance.cc)
target_link_libraries(conformance PRIVATE ginnel::ginnel GTest::gtest ws2_32)
ginnel_compile_as(test conformance)
