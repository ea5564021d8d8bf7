"""A model of a file's contents by page. After a crash, it accepts unsynced data in its old or new state."""

PAGE = 4096
ZEROS = bytes(PAGE)


def pages_of(offset, length):
    return range(offset // PAGE, -(-(offset + length) // PAGE))


class FileModel:
    """Pages that are not in `pages` are zeros, so that files can be arbitrarily large."""

    def __init__(self):
        self.size = 0
        self.pages = {}
        self.stored = set()  # pages that may use space: written, and neither punched nor truncated since
        self.unsynced = {}  # page: all its contents since it was last durable, except for the current one
        self.sizes = [0]  # all sizes since the last durable one, including that one
        self.guessed = False  # its space is uncertain: it was truncated within a page, or fallocate has reserved some
        self.has_crashed = False  # since the last write; st_blocks may lack the dead mount's changes (docs/limits.md)
        self.mapped = set()  # pages with stores through a mapping that were not synced

    # ---- changes

    def write(self, offset, data):
        if data:
            self.has_crashed = False
            self._change(offset, data)
            self._resize(max(self.size, offset + len(data)))

    def zero(self, offset, length, keep_size, punch):
        """Zeroes or punches a range like fallocate."""
        end = offset + length
        for page in self._known(offset, end):
            begin, stop = max(offset, page * PAGE), min(end, (page + 1) * PAGE)
            self._put(page, begin - page * PAGE, bytes(stop - begin))
            if punch and stop - begin == PAGE:
                self.stored.discard(page)
        if not punch:
            self.guessed = True
            self.stored.update(pages_of(offset, min(length, 1 << 30)))
        if not keep_size:
            self._resize(max(self.size, end))

    def allocate(self, offset, length, keep_size):
        self.guessed = True
        self.stored.update(pages_of(offset, length))
        if not keep_size:
            self._resize(max(self.size, offset + length))

    def truncate(self, size):
        if size < self.size:
            self.guessed = size > 0
            for page in self._known(size, self.size + PAGE):
                begin = max(size - page * PAGE, 0)
                self._put(page, begin, bytes(PAGE - begin))
                if begin == 0:
                    self.stored.discard(page)
                    self.mapped.discard(page)
        self._resize(size)

    def synced(self, offset=0, end=None):
        """All written data is durable, and so are stores through mappings within the range."""
        self.mapped = {page for page in self.mapped if end is not None and not offset // PAGE <= page <= (end - 1) // PAGE}
        self.unsynced = {page: were for page, were in self.unsynced.items() if page in self.mapped}
        self.sizes = [self.size]

    # ---- contents

    def read(self, offset, length):
        end = min(offset + length, self.size)
        if end <= offset:
            return b""
        parts = [self.pages.get(page, ZEROS) for page in pages_of(offset, end - offset)]
        skip = offset % PAGE
        return b"".join(parts)[skip:skip + end - offset]

    def data_pages(self):
        return sum(1 for data in self.pages.values() if data != ZEROS)

    def wrong_after_a_crash(self, size, page, seen):
        """The first byte of the page that it never had since the last sync. None if there is none."""
        seen = seen[:max(0, size - page * PAGE)]
        could_be = [*self.unsynced.get(page, ()), self.pages.get(page, ZEROS)]
        if any(were[:len(seen)] == seen for were in could_be):
            return None
        return next((i for i, byte in enumerate(seen) if all(were[i] != byte for were in could_be)), None)

    def adopt(self, size, pages):
        """Replaces the model by what was found after a crash."""
        self.size, self.pages = size, pages
        self.has_crashed = True
        self.stored.update(pages)
        self.mapped.clear()
        self.synced()

    # ---- internal

    def _known(self, offset, end):
        """Pages of the range that may contain other bytes than zeros."""
        first, last = offset // PAGE, (end - 1) // PAGE
        if last - first < len(self.pages):
            return [page for page in range(first, last + 1) if page in self.pages]
        return [page for page in self.pages if first <= page <= last]

    def _change(self, offset, data):
        at = 0
        for page in pages_of(offset, len(data)):
            begin = offset + at - page * PAGE
            part = data[at:at + PAGE - begin]
            self._put(page, begin, part)
            self.stored.add(page)
            at += len(part)

    def _put(self, page, begin, part):
        old = self.pages.get(page, ZEROS)
        self.unsynced.setdefault(page, []).append(old)
        self.pages[page] = old[:begin] + part + old[begin + len(part):] if len(part) < PAGE else part

    def _resize(self, size):
        self.size = size
        self.sizes.append(size)
