#include "connection_sharing.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstring>

namespace henge {

namespace {

struct Address {
  sockaddr_un address = {};
  socklen_t bytes = 0;

  // A name that begins with a zero byte is not in the file system, and ends with its socket.
  Address(const std::string& memory, uint32_t workerIndex) {
    const std::string name = memory + "/" + std::to_string(workerIndex);
    address.sun_family = AF_UNIX;
    const size_t length = std::min(name.size(), sizeof address.sun_path - 1);
    memcpy(address.sun_path + 1, name.data(), length);
    bytes = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length);
  }
};

constexpr size_t SENT_BYTES = CMSG_SPACE(sizeof(int));
// Room for the sender's credentials, which come first, and for one descriptor only.
constexpr size_t RECEIVED_BYTES = CMSG_SPACE(sizeof(ucred)) + CMSG_LEN(sizeof(int));

// A message of one descriptor, and one byte that names its protocol.
struct Letter {
  char byte = 0;
  iovec part = {&byte, sizeof byte};
  alignas(cmsghdr) char control[RECEIVED_BYTES] = {};
  msghdr message = {};

  explicit Letter(size_t controlBytes) {
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = controlBytes;
  }
};

}  // namespace

ConnectionSharing::ConnectionSharing(const std::string& incarnation, uint32_t workerIndex)
    : name_("henge/" + incarnation) {
  mailbox_ = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const Address own(name_, workerIndex);
  const int on = 1;
  if (mailbox_ < 0) return;
  if (setsockopt(mailbox_, SOL_SOCKET, SO_PASSCRED, &on, sizeof on) == 0 &&
      bind(mailbox_, reinterpret_cast<const sockaddr*>(&own.address), own.bytes) == 0) {
    return;
  }
  ::close(mailbox_);
  mailbox_ = -1;
}

ConnectionSharing::~ConnectionSharing() {
  if (mailbox_ >= 0) ::close(mailbox_);
}

void ConnectionSharing::wake(uint32_t workers) const {
  for (uint32_t left = workers; left != 0; left &= left - 1) pass(-1, static_cast<uint32_t>(__builtin_ctz(left)));
}

bool ConnectionSharing::pass(int descriptor, uint32_t workerIndex, Speaks speaks) const {
  if (mailbox_ < 0) return false;
  Letter letter(descriptor < 0 ? 0 : SENT_BYTES);
  letter.byte = static_cast<char>(speaks);
  if (cmsghdr* header = CMSG_FIRSTHDR(&letter.message)) {
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof descriptor);
    memcpy(CMSG_DATA(header), &descriptor, sizeof descriptor);
  }
  Address to(name_, workerIndex);
  letter.message.msg_name = &to.address;
  letter.message.msg_namelen = to.bytes;
  return sendmsg(mailbox_, &letter.message, MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

int ConnectionSharing::take(Speaks* speaks) const {
  for (;;) {
    Letter letter(RECEIVED_BYTES);
    if (recvmsg(mailbox_, &letter.message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) <= 0) return -1;
    int descriptor = -1;
    ucred sender = {0, UINT32_MAX, UINT32_MAX};
    for (cmsghdr* part = CMSG_FIRSTHDR(&letter.message); part != nullptr; part = CMSG_NXTHDR(&letter.message, part)) {
      if (part->cmsg_type == SCM_CREDENTIALS) memcpy(&sender, CMSG_DATA(part), sizeof sender);
      if (part->cmsg_type == SCM_RIGHTS) memcpy(&descriptor, CMSG_DATA(part), sizeof descriptor);
    }
    const bool isCut = (letter.message.msg_flags & MSG_CTRUNC) != 0;
    if (descriptor < 0 && isCut && sender.uid == geteuid()) return LOST;
    if (descriptor < 0) continue;  // a message of wake(), which has done its work
    const auto named = static_cast<Speaks>(letter.byte);
    *speaks = isRedis(named) || named == Speaks::FEED ? named : Speaks::HENGE;
    if (sender.uid == geteuid()) return descriptor;
    ::close(descriptor);
  }
}

}  // namespace henge
