// Optimized copies of all methods of std::string. A program's own sources are not optimized (cairn_unoptimized), and
// their copies would otherwise replace those of libstdc++, also for LevelDB.
#include <string>

template class std::basic_string<char>;
