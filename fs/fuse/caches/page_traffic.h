// PageTraffic tracks which READs and WRITEs of one file are under way. Invalidating its pages depends on that: the
// kernel holds the pages of an unanswered READ, and the page that an unanswered WRITE fills in part
// (docs/internals/protocol.md, "What the kernel keeps").
//
// Pure; event-loop thread only. Direct READs bypass the pages and are not tracked.
#pragma once

#include <cstdint>
#include <vector>

#include <boost/intrusive/list.hpp>

#include "common/runtime/clock.h"
#include "fs/fuse/caches/kernel_pages.h"

namespace cairn {

class PageTraffic {
 public:
  explicit PageTraffic(KernelPages kernel = {}) : kernel_(kernel) {}
  PageTraffic(const PageTraffic&) = delete;
  PageTraffic& operator=(const PageTraffic&) = delete;
  const KernelPages& kernel() const { return kernel_; }

  using Hook = boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::normal_link>>;

  // A READ under way. Exists from the request until the answer is sent.
  class Read : public Hook {
   public:
    Read(PageTraffic& traffic, ByteRange range);
    Read(const Read&) = delete;
    Read& operator=(const Read&) = delete;
    ~Read();
    // A WRITE of the same pages has taken effect since the READ began. The data may be older than that WRITE, and must
    // not become the kernel's page: read it again. Returns true once for each such case.
    bool is_old();
    // Whether the answer may be sent from another thread: no WRITE is under way. If so, direct WRITEs that begin from
    // now on count these pages as read meanwhile, because is_old() comes too late for them.
    bool may_answer_later();

   private:
    friend class PageTraffic;
    PageTraffic& traffic_;
    const ByteRange range_;  // whole pages
    bool old_ = false;
    bool answering_ = false;
  };

  enum class WriteWay : uint8_t {
    kPages,   // write(2) through the kernel's pages: the kernel may hold those that are written in part
    kDirect,  // bypasses the pages; also for other changes of the content
    kMapped,  // dirty pages of a mapping: they are whole, though the file may end in the last
  };
  // A WRITE under way.
  class Write : public Hook {
   public:
    Write(PageTraffic& traffic, ByteRange range, TimePoint now, WriteWay way);
    Write(const Write&) = delete;
    Write& operator=(const Write&) = delete;
    ~Write() { answered(); }
    // The data goes to the end of the file, which may be past the kernel's size. Call it before anything waits.
    void appends() { changed_.end = kFileEnd; }
    // Reads return the new content of these bytes from now on.
    void took_effect(ByteRange changed);
    bool was_read() const { return !read_.empty(); }
    // Pages of the WRITE that were read meanwhile and may be outdated. Drop them, and repeat until there are none. Then
    // answer the WRITE.
    std::vector<ByteRange> read_meanwhile();
    // The kernel releases the pages that it holds for the WRITE.
    void answered();

   private:
    friend class PageTraffic;
    PageTraffic* traffic_;  // null once it is answered
    const ByteRange range_;
    ByteRange changed_;  // it ends at kFileEnd while the place of an append is unknown
    const TimePoint began_;
    const WriteWay way_;
    bool has_effect_ = false;
    std::vector<ByteRange> read_;  // before it took effect, and not yet returned
    std::vector<ByteRange> told_;
  };

  // Parts of `range` that an unanswered WRITE changes, in pages that were read before it took effect. These parts may
  // be outdated. If a program stores in such a page through a mapping, its write-back must leave them out.
  std::vector<ByteRange> read_too_early(ByteRange range) const;
  // Pages that an unanswered WRITE fills in part, if the WRITE began by `begun_by` and the kernel may hold a part of
  // `range` for it.
  std::vector<ByteRange> partial_pages(ByteRange range, TimePoint begun_by) const;

  // The kernel may hold a part of `range` for a READ, or because it writes back pages of a mapping.
  bool read_or_written_back(ByteRange range) const;
  bool is_read(ByteRange range) const;
  // A change that bypasses the pages is under way.
  bool written_directly() const;

  // Starts a pass, which drops the file's pages; there is one at a time. `hold_reads`: new READs must wait for its end.
  void begin_pass(bool hold_reads);
  // Returns ranges that may still have old contents: those of READs that were answered during the pass, or are under
  // way.
  std::vector<ByteRange> end_pass();
  bool in_pass() const { return pass_; }
  // Whether a new READ must wait.
  bool holds(ByteRange range) const { return hold_reads_ && !through_.overlaps(range); }
  // A READ begins to wait. The kernel holds its pages, which contain no data until the READ begins.
  void read_waits(ByteRange range) { waiting_.push_back(kernel_.whole_pages(range)); }
  std::vector<ByteRange> without_waiting_reads(const std::vector<ByteRange>& ranges) const;
  // Lets READs of this range through, because the pass may be waiting for one of them.
  void let_through(ByteRange range) { through_ = range; }

 private:
  // More ranges are replaced by one that covers them all.
  static constexpr size_t kRangesMax = 64;

  void add(std::vector<ByteRange>& ranges, ByteRange range, size_t max = kRangesMax) const;

  const KernelPages kernel_;
  boost::intrusive::list<Read, boost::intrusive::constant_time_size<false>> reads_;
  boost::intrusive::list<Write, boost::intrusive::constant_time_size<false>> writes_;
  bool pass_ = false;
  bool hold_reads_ = false;
  ByteRange through_;
  std::vector<ByteRange> answered_;  // READs that were answered during the pass
  std::vector<ByteRange> waiting_;   // READs that have not begun
};

}  // namespace cairn
