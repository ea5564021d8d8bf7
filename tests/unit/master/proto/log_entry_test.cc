// Entries of the masters' log, which contain many commands.
#include "master/proto/log_entry.h"

#include <gtest/gtest.h>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {
namespace {

TEST(LogEntry, GivesBackWhatWasPutIn) {
  LogEntryBuilder builder;
  for (int round = 0; round < 2; ++round) {  // the builder can be used again
    builder.add("first");
    builder.add("");
    builder.add(std::string(100'000, 'x'));
    std::string bytes = builder.finish({.log_time_ms = 1, .wall_ns = -2, .seed = 3});
    Result<LogEntryView> view = decode_log_entry(bytes);
    ASSERT_TRUE(view);
    EXPECT_EQ(view->fields.log_time_ms, 1u);
    EXPECT_EQ(view->fields.wall_ns, -2);
    EXPECT_EQ(view->fields.seed, 3u);
    EXPECT_EQ(view->commands, (std::vector<std::string_view>{"first", "", std::string(100'000, 'x')}));
    EXPECT_EQ(builder.count(), 0u);
    for (size_t size : {size_t{0}, size_t{31}, size_t{40}, bytes.size() - 1})
      EXPECT_FALSE(decode_log_entry(std::string_view(bytes).substr(0, size)));
  }
}

// Masters keep the newest 16 MiB of entries in memory, and count only their bytes.
TEST(LogEntry, TakesNoMoreMemoryThanItsBytes) {
  LogEntryBuilder builder;
  builder.add(std::string(50'000, 'x'));
  EXPECT_LE(builder.finish({}).capacity(), 51'000u);
  builder.add("small");
  EXPECT_LE(builder.finish({}).capacity(), 100u);
}

}  // namespace
}  // namespace cairn
