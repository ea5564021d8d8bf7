// main() of all GoogleTest programs. `--source=FILE` runs only the tests of that source, such as `error_test.cc`.
#include <cstdio>
#include <cstdlib>
#include <gmock/gmock.h>
#include <set>
#include <string>
#include <string_view>

namespace {

constexpr std::string_view kSourceOption = "--source=";

[[noreturn]] void refuse(const std::string& reason) {
  std::fprintf(stderr, "%s\n", reason.c_str());
  std::_Exit(2);
}

// GoogleTest's filter for all tests in these sources.
std::string filter_for(const std::set<std::string>& sources) {
  const testing::UnitTest& program = *testing::UnitTest::GetInstance();
  std::string filter;
  std::set<std::string> unseen = sources;
  for (int suite = 0; suite < program.total_test_suite_count(); ++suite) {
    for (int i = 0; i < program.GetTestSuite(suite)->total_test_count(); ++i) {
      const testing::TestInfo& test = *program.GetTestSuite(suite)->GetTestInfo(i);
      const std::string path = test.file();
      const std::string source = path.substr(path.rfind('/') + 1);
      if (!source.ends_with("_test.cc")) refuse(path + " has a test that CTest would not run: move it to a *_test.cc");
      if (!sources.contains(source)) continue;
      unseen.erase(source);
      filter += std::string(test.test_suite_name()) + "." + test.name() + ":";
    }
  }
  if (!unseen.empty()) refuse("this program has no test from a source named " + *unseen.begin());
  return filter;
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  std::set<std::string> sources;
  for (int i = 1; i < argc; ++i) {
    const std::string_view word = argv[i];
    if (word.starts_with(kSourceOption)) sources.emplace(word.substr(kSourceOption.size()));
  }
  // A filter has priority: a death test runs the program again with the same arguments, and a filter for itself.
  if (!sources.empty() && GTEST_FLAG_GET(filter) == "*") GTEST_FLAG_SET(filter, filter_for(sources));
  return RUN_ALL_TESTS();
}
