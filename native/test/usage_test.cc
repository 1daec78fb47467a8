// The tables of the side memory have a fixed size, keep their sums, and never name a wrong cause.
#include <memory>

#include "../store/usage/read_tables.h"
#include "support/world.h"

namespace {

using namespace henge;

TEST("a shape has the words of a key, and none of its ids") {
  const std::pair<std::string_view, std::string_view> shapes[] = {
      {"user:42", "user:"},
      {"shop:product:42:en", "shop:product:*:en"},
      {"{cart:9f8e7d6c}:items", "{cart:*}:items"},
      {"session_4f1c2a", "session_"},
      {"mail:ada@example.com:inbox:7", "mail:*:inbox:"},
      {"sess:qZxWvKbTnRmYcPdL:data", "sess:*:data"},
      {"secret", ""},
      // Other separators.
      {"tenant.42.report.7", "tenant.*.report."},
      {"tenant_42_report_7", "tenant_*_report_"},
      {"tenant_4711:report:7", "tenant_*:report:"},
      {"user-42-profile", "user-*-profile"},
      {"user 42 profile", "user * profile"},
      {"user,42;profile", "user,*;profile"},
      {"user=ada&page=2", "user=*&page="},
      {"cache::user::42", "cache::user::"},
      {"tenant-123e4567-e89b-42d3-a456-426614174000-report-7", "tenant-*-report-"},
      {"tenant_ada.lovelace@example.com_report_7", "tenant_*_report_"},
      // Names, titles and dates stay in one piece.
      {"user:ada.lovelace", "user:"},
      {"search:red shoes for men", "search:"},
      {"/blog/how-to-cook-rice-42", "/blog/"},
      {"stats:2026-12-31:views", "stats:*:views"},
      // URLs, which are also the keys of Nest's interceptor.
      {"https://shop.example/products/42?page=2", "https://shop.example/products/"},
      {"https://shop.example/search?q=a/b:c", "https://shop.example/search?"},
      {"http://localhost:3000/api/v1/users/42/posts?page=2", "http://localhost:*/api/v1/users/*/posts"},
      {"GET /api/v1/users/42", "GET /api/v1/users/"},
      {"GET:/path?x=1", "GET:/path?"},
      {"https%3A%2F%2Fshop.example%2Fproducts%2F42", "https%3A%2F%2Fshop.example%2Fproducts%2F"},
      {"/caf%C3%A9/menu", "/*/menu"},
      {"/img/42.png", "/img/*.png"},
      // Rails, Django and Laravel.
      {"views/products/show:0a1b2c3d4e5f6071/products/42-20261231042116", "views/products/show:*/products/"},
      {":1:template.cache.sidebar.d41d8cd98f00b204e9800998ecf8427e", ":*:template.cache.sidebar."},
      {":1:django.contrib.sessions.cachek2x9v0q7m1z8w3n5b6c4d7f0g1h2j3l4", ":*:django.contrib.sessions."},
      {"laravel_database_laravel_cache_:users.42.posts", "laravel_database_laravel_cache_:users.*.posts"},
      {"laravel_cache_Xk3vQ9mZpL0aB7cD1eF2gH4iJ5kL6mN8oP9qR0sT", "laravel_cache_"},
      // Keyv and cache-manager, express-session, and rate limiters.
      {"keyv:user-42", "keyv:user-"},
      {"keyv::keyv:/users/42", "keyv::keyv:/users/"},
      {"sess:Ab-x9Kq_ZpL0aB7cD1eF2gH4iJ5kL6mN", "sess:"},
      {"sess:k_SixhjXhxa_9ZpL0aB7cD1eF2gH4iJ:cart", "sess:*:cart"},
      {"rl:192.168.1.17", "rl:"},
      {"rlflx:login_192.168.1.17", "rlflx:login_"},
      {"rack::attack:29876543:req/ip:10.0.0.1", "rack::attack:*:req/ip:"},
  };
  for (const auto& [key, shape] : shapes) CHECK(shapeOf(key).view() == shape);
}

TEST("a filter gives the id behind its pattern, and never a key's own name") {
  const auto idOf = [](std::vector<std::string> pattern, std::string_view key) {
    return KeyFilter({pattern[0]}, pattern).shapeOf(key, 0).second;
  };
  CHECK(idOf({"tenant:"}, "tenant:4711:report:7") == "4711");
  CHECK(idOf({"tenant:"}, "tenant:{4711}:report:7") == "4711");
  CHECK(idOf({"tenant."}, "tenant.ada@example.com.report.7") == "ada@example.com");
  CHECK(idOf({"tenant:", ":report:"}, "tenant:4711:report:2026:7") == "2026");
  CHECK(idOf({"tenant:", ":report:"}, "tenant:4711:cart:2026:7").empty());
  CHECK(idOf({"shop:"}, "shop:product:4711:en").empty());
  CHECK(idOf({"sess:"}, "sess:4f1c2a").empty());
  CHECK(idOf({"sess_"}, "sess_4f1c2a").empty());
}

TEST("any key has a short shape without control characters, and the counts of all shapes add up") {
  constexpr uint32_t READS = 50'000;
  uint64_t random = check::seed();
  const auto counts = std::make_unique<LabelCounts<16>>();
  for (uint32_t i = 0; i < READS; i++) {
    std::string key(splitmix(&random) % 300, 0);
    for (char& byte : key) {
      const uint64_t drawn = splitmix(&random);
      byte = drawn % 8 == 0 ? static_cast<char>(drawn >> 8) : "aeBt1:/_{}.-=@%2F? aet"[(drawn >> 8) % 22];
    }
    const Label shape = shapeOf(key);
    CHECK(shape.length <= Label::BYTES_MAX);
    const std::string prefix = key.substr(0, i % 4);
    const KeyFilter filter({prefix}, {prefix});
    if (filter.find(key) == 0) {
      const auto [rest, id] = filter.shapeOf(key, 0);
      CHECK(id.empty() || (rest.find('*', prefix.size()) != rest.npos && key.find(id) != key.npos));
    }
    for (const char byte : shape.view()) CHECK(static_cast<uint8_t>(byte) >= ' ');
    counts->add({shape.view(), ReadOutcome::HIT, 1, 1}, static_cast<double>(splitmix(&random) >> 11) / 0x1p53);
  }
  double sum = 0;
  counts->each([&](const CountedRead& read) { sum += read.count; });
  CHECK(sum == READS);
}

TEST("a removal is found with its last cause or not at all, and nearly all of the sample is found") {
  constexpr uint32_t KEYS = 50'000;
  std::vector<RemovalSet> recent(64), sampled(1'024);
  RemovalSample sample{};
  const Removals removals{{recent.data(), 64}, {sampled.data(), 1'024}, &sample};
  uint64_t random = check::seed();
  std::vector<std::pair<uint64_t, Cause>> books(KEYS);
  for (auto& key : books) key.first = splitmix(&random);
  for (uint64_t i = 1; i < 3 * KEYS; i++) {
    auto& key = books[splitmix(&random) % KEYS];
    key.second = static_cast<Cause>(1 + splitmix(&random) % 3);
    removals.note(key.first, {key.second, 100 * i, 0});
  }
  uint32_t inSample = 0, forgotten = 0;
  for (const auto& [id, cause] : books) {
    const Cause found = removals.find(id).cause;
    CHECK(found == cause || found == Cause::ABSENT);
    if (!isInSample(id, removals.level())) continue;
    inSample++;
    if (found != cause) forgotten++;
  }
  CHECK(inSample > 1'000 && forgotten * 50 < inSample);
}

}  // namespace

TEST_MAIN
