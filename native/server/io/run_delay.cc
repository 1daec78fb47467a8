#include "run_delay.h"

#include <fcntl.h>
#include <unistd.h>

#include <charconv>

namespace henge {

// "2104558 391022 17"
uint64_t runDelayOf(std::string_view schedstat) {
  const size_t space = schedstat.find(' ');
  uint64_t ns = 0;
  if (space != std::string_view::npos)
    std::from_chars(schedstat.data() + space + 1, schedstat.data() + schedstat.size(), ns);
  return ns;
}

RunDelay::RunDelay() : schedstat_(open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC)) {}

RunDelay::~RunDelay() {
  if (schedstat_ >= 0) close(schedstat_);
}

uint64_t RunDelay::totalNs() const {
  char text[96];
  const ssize_t bytes = schedstat_ < 0 ? 0 : pread(schedstat_, text, sizeof text, 0);
  return bytes > 0 ? runDelayOf({text, static_cast<size_t>(bytes)}) : 0;
}

}  // namespace henge
