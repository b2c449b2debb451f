ginnel_module(channels
  SOURCES channels.cc channels_receive.cc channels_transmit.cc lane_kcp.cc path_window.cc quota.cc
          send_lane.cc
  DEPS ginnel::base ginnel::kcp ginnel::control ginnel::pace
  TESTS budget_test.cc channels_test.cc path_window_test.cc quota_test.cc)
