ginnel_module(pace
  SOURCES arrivals.cc control.cc crowd.cc flight.cc loss_cause.cc pace.cc queue_gauge.cc receipt.cc startup.cc yield.cc
  DEPS ginnel::base
  TESTS arrivals_test.cc control_test.cc crowd_test.cc flight_test.cc loss_cause_test.cc
        pace_test.cc receipt_test.cc yield_test.cc)
