#include "topics.h"

#include <algorithm>

namespace henge {

namespace {

// The topic itself, and its entries in the tables of topics, of a subscriber and of a sink.
constexpr size_t TOPIC_BYTES = 320;
// A pattern keeps a row of bits for each character.
constexpr size_t PATTERN_BYTES_EACH = 48;
constexpr size_t PATTERN_BYTES_MIN = 2'048;

bool hasBeginning(const Topic& topic) { return topic.kind == TopicKind::PREFIX || topic.kind == TopicKind::PATTERN; }

std::string_view beginningOf(const Topic& topic) {
  return topic.kind == TopicKind::PATTERN ? redis::literalPartOf(topic.name) : std::string_view(topic.name);
}

}  // namespace

Topic::Topic(TopicKind itsKind, std::string_view itsName) : kind(itsKind), name(itsName) {
  if (kind == TopicKind::PATTERN) pattern = std::make_unique<redis::Pattern>(name);
}

size_t Topic::bytesOf(TopicKind kind, std::string_view name) {
  const size_t patternBytes = kind == TopicKind::PATTERN ? PATTERN_BYTES_MIN + name.size() * PATTERN_BYTES_EACH : 0;
  return TOPIC_BYTES + name.size() + patternBytes;
}

Topic* Topics::find(TopicKind kind, std::string_view name) const {
  const auto found = of(kind).find(name);
  return found == of(kind).end() ? nullptr : found->second.get();
}

Topic& Topics::findOrAdd(TopicKind kind, std::string_view name) {
  if (Topic* known = find(kind, name)) return *known;
  auto made = std::make_unique<Topic>(kind, name);
  Topic& topic = *made;
  byKind_[static_cast<size_t>(kind)].emplace(topic.name, std::move(made));
  if (hasBeginning(topic)) byBeginning_[beginningOf(topic).size()][std::string(beginningOf(topic))].push_back(&topic);
  return topic;
}

void Topics::remove(Topic& topic) {
  if (hasBeginning(topic)) {
    const auto ofLength = byBeginning_.find(beginningOf(topic).size());
    const auto alike = ofLength->second.find(beginningOf(topic));
    alike->second.erase(std::find(alike->second.begin(), alike->second.end(), &topic));
    if (alike->second.empty()) ofLength->second.erase(alike);
    if (ofLength->second.empty()) byBeginning_.erase(ofLength);
  }
  ByName& byName = byKind_[static_cast<size_t>(topic.kind)];
  byName.erase(byName.find(topic.name));
}

void Topics::match(std::string_view channel, bool isSharded, Budget& budget, std::vector<Topic*>* found) const {
  found->clear();
  budget.spendKey(channel.size());
  if (Topic* same = find(isSharded ? TopicKind::SHARD : TopicKind::CHANNEL, channel)) found->push_back(same);
  if (isSharded) return;
  for (const auto& [length, byText] : byBeginning_) {
    if (length > channel.size()) break;
    budget.spendKey(length);
    const auto alike = byText.find(channel.substr(0, length));
    if (alike == byText.end()) continue;
    for (Topic* topic : alike->second) {
      if (topic->pattern != nullptr) budget.spend(topic->pattern->costNs(channel.size()));
      if (topic->pattern == nullptr || topic->pattern->matches(channel)) found->push_back(topic);
    }
  }
}

}  // namespace henge
