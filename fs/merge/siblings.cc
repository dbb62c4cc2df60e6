// See siblings.h.
//
// Invariants:
//  - every dot is in exactly one of the names, in `unseen`, in `links` or in `hidden`, but for markers that cannot be
//    decoded, for what other layers hide, and for directories that are kept for other hosts;
//  - no two names are equal;
//  - the order of a row's versions does not matter.
#include "fs/merge/siblings.h"

#include <sys/stat.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <numeric>
#include <tuple>

#include <utility>
#include "fs/format/audience.h"
#include "fs/format/links.h"
#include "fs/merge/lock_files.h"
#include "fs/merge/parts.h"
#include "fs/merge/plain_name.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kTagChars = 4;      // at least
constexpr std::size_t kMaxTagChars = 51;  // the whole characters that 256 bits give
constexpr std::size_t kMaxHostChars = 12;
constexpr std::size_t kMaxExtension = 32;  // with its dot; a longer one belongs to the stem, so that a stem always fits
constexpr std::size_t kMaxUtf8Tail = 3;    // bytes that a cut may give up to keep a character whole

// --- names ---

/// Where the extension of `name` begins; name.size() when it has none.
std::size_t extension_at(std::string_view name) {
  const auto first = name.find_first_not_of('.');
  const auto dot = name.rfind('.');
  if (dot == std::string_view::npos || first == std::string_view::npos || dot < first || dot + 1 == name.size()) {
    return name.size();
  }
  std::size_t at = dot;
  constexpr std::string_view kTar = ".tar";
  if (dot >= first + 1 + kTar.size() && name.substr(dot - kTar.size(), kTar.size()) == kTar) at = dot - kTar.size();
  return name.size() - at > kMaxExtension ? name.size() : at;
}

std::string_view cut_utf8(std::string_view text, std::size_t limit) {
  if (text.size() <= limit) return text;
  const auto continues = [&](std::size_t i) { return (static_cast<unsigned char>(text[i]) & 0xc0) == 0x80; };
  std::size_t end = limit;
  while (end > 0 && limit - end < kMaxUtf8Tail && continues(end)) --end;
  return text.substr(0, continues(end) ? limit : end);  // not UTF-8: any place is as good
}

bool is_host_char(char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); }
bool is_tag_char(char c) { return (c >= 'a' && c <= 'z') || (c >= '2' && c <= '7'); }

template <class Predicate>
std::size_t run_length(std::string_view text, Predicate in) {
  return static_cast<std::size_t>(std::find_if_not(text.begin(), text.end(), in) - text.begin());
}

std::string tag_of(const EventId& event, std::size_t chars) {
  static constexpr char kAlphabet[] = "abcdefghijklmnopqrstuvwxyz234567";
  CanonicalWriter w;
  w.u64(static_cast<std::uint64_t>(event.client)).u64(event.boot).u64(event.sequence);
  const Digest256 hash = sha256(w.out());
  std::string out;
  std::size_t bit = 0;
  for (std::size_t i = 0; i < chars; ++i, bit += 5) {
    unsigned v = static_cast<unsigned>(hash[bit / 8]) << 8;
    if (bit / 8 + 1 < hash.size()) v |= hash[bit / 8 + 1];
    out.push_back(kAlphabet[v >> (11 - bit % 8) & 31]);
  }
  return out;
}

// --- branches ---

/// Versions that a reader cannot tell apart: equal events or equal bytes.
struct Group {
  std::vector<const Part*> members;  // the latest clock first
  std::vector<const Part*> older;    // versions whose content these have replaced: only their attributes count
  std::vector<EventId> events;       // of the members and their ancestors, sorted
  Branch own;                        // the branch that the ancestors alone give
  Branch branch;
  bool left = false;  // see Shown::left
  const Part& latest() const { return *members.front(); }
  bool is_directory() const { return latest().entry.type == FileType::kDirectory; }
  bool has_parts() const { return !is_directory() && !latest().entry.unreadable && !latest().entry.body; }
  /// All versions behind the name, the one whose content counts first.
  std::vector<const Part*> all() const {
    auto out = members;
    out.insert(out.end(), older.begin(), older.end());
    return out;
  }
};

auto rank(const Branch& b) { return std::tie(b.hlc, b.host, b.event); }
auto rank(const Version& v) { return std::tie(v.hlc, v.event, v.dot); }

bool has(const std::vector<EventId>& sorted, const EventId& event) {
  return std::binary_search(sorted.begin(), sorted.end(), event);
}

/// In old data, the copy that a mender has made names no commit, but keeps the host and the time.
bool is_same_log(const Part& a, const Part& b) {
  return a.facts.logged_by().event.client == b.facts.logged_by().event.client ||
         (a.version->host == b.version->host && a.version->time_ns == b.version->time_ns);
}

/// Two mounts may have begun logs on the same bytes. These are two edits, and each log needs a database of its own.
/// Returns a group for each log of `equal`; none if there are no such rivals.
std::vector<Group> rival_logs(const Group& equal) {
  std::vector<Group> logs;
  if (with_log(equal.members) == nullptr) return logs;
  std::vector<const Part*> rest;
  for (const auto* part : equal.members) {
    if (std::ranges::any_of(equal.members, [&](const Part* other) { return with_log({part, other}) != part; })) {
      rest.push_back(part);
      continue;
    }
    const auto log = std::ranges::find_if(logs, [&](const Group& one) { return is_same_log(one.latest(), *part); });
    (log != logs.end() ? *log : logs.emplace_back()).members.push_back(part);
  }
  if (logs.size() < 2) return {};
  for (const auto* part : rest) {
    const auto goes_on = [&](const Group& one) { return one.latest().facts.has_seen(part->facts.logged_by()); };
    const auto log = std::ranges::find_if(logs, goes_on);
    (log != logs.end() ? *log : logs.front()).older.push_back(part);
  }
  return logs;
}

/// Groups versions with equal events or equal bytes. Joining the classes makes the relation transitive.
std::vector<Group> make_groups(const std::vector<Part>& live) {
  std::vector<std::size_t> class_of(live.size());
  std::iota(class_of.begin(), class_of.end(), std::size_t{0});
  for (std::size_t i = 0; i < live.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      if (live[i].version->event != live[j].version->event && live[i].digest != live[j].digest) continue;
      const auto from = class_of[i], to = class_of[j];
      if (from != to) std::replace(class_of.begin(), class_of.end(), from, to);
    }
  }
  std::vector<Group> groups;
  for (std::size_t c = 0; c < live.size(); ++c) {
    Group g;
    for (std::size_t i = 0; i < live.size(); ++i) {
      if (class_of[i] == c) g.members.push_back(&live[i]);
    }
    if (g.members.empty()) continue;
    std::sort(g.members.begin(), g.members.end(),
              [](const Part* a, const Part* b) { return rank(*b->version) < rank(*a->version); });
    const auto rivals = rival_logs(g);
    if (rivals.empty()) groups.push_back(std::move(g));
    groups.insert(groups.end(), rivals.begin(), rivals.end());
  }
  for (auto& g : groups) {
    for (const auto* member : g.all()) {
      g.events.push_back(member->version->event);
      for (const auto& a : member->facts.recent) g.events.push_back(a.event);
    }
    std::sort(g.events.begin(), g.events.end());
  }
  return groups;
}

/// Whether `older` has nothing of its own but attributes: its content is replaced in `newer`.
bool is_part_of(const Group& older, const Group& newer) {
  if (!older.has_parts() || newer.latest().entry.unreadable) return false;
  const auto replaces = [&](const Group& a, const Group& b) {
    const auto is_seen = [&](const Part* member) {
      return std::ranges::any_of(b.members, [&](const Part* other) {
        // Equal bytes are one version. If `other` stems from a save that was undone for one copy, it replaces none.
        const auto is_protected = [&](const Part* equal) { return other->facts.is_from_undone(equal->facts); };
        return has_seen_content(other->facts, member->facts) && std::ranges::none_of(a.members, is_protected);
      });
    };
    const auto* logged = with_log(a.members);
    return logged != nullptr ? is_seen(logged) : std::ranges::any_of(a.members, is_seen);
  };
  return replaces(older, newer) && !replaces(newer, older);
}

/// Whether some user may read `other` who may not read `own`.
bool is_more_open(const Entry& other, const Entry& own) {
  if ((own.mode & S_IROTH) != 0) return false;
  return other.uid != own.uid || (other.mode & ~own.mode & (S_IRGRP | S_IROTH)) != 0 ||
         ((other.mode & S_IRGRP) != 0 && (other.gid != own.gid || other.acl != own.acl));
}

/// Whether `empty` is a new file that nobody has written to, and that was made without knowing of `other`. A private
/// one stays: a program may be about to write a secret to it.
bool gives_way(const Group& empty, const Group& other) {
  const auto is_blank = [&](const Part* part) {
    return part->facts.is_blank && !part->entry.branch && !is_more_open(merge_parts(other.all()).entry, part->entry);
  };
  return !empty.left && !other.left && other.has_parts() && other.latest().entry.type == FileType::kRegular &&
         std::all_of(empty.members.begin(), empty.members.end(), is_blank);
}

/// Joins each group with one behind whose name it `belongs`.
void join(std::vector<Group>& groups, bool (*belongs)(const Group& one, const Group& other)) {
  for (std::size_t i = 0; i < groups.size();) {
    const auto newer = std::find_if(groups.begin(), groups.end(), [&](const Group& other) {
      return &other != &groups[i] && belongs(groups[i], other);
    });
    if (newer == groups.end()) {
      ++i;
      continue;
    }
    for (const auto* part : groups[i].all()) newer->older.push_back(part);
    auto& events = newer->events;
    events.insert(events.end(), groups[i].events.begin(), groups[i].events.end());
    std::sort(events.begin(), events.end());
    groups.erase(groups.begin() + static_cast<std::ptrdiff_t>(i));
    i = 0;
  }
}

/// Returns the branch of `part`. Its base is the newest ancestor that another branch shares (`shared`). Its first
/// event is the oldest one after the base that its client wrote, with no other client's between. So the
/// first event is the host's own, and stays the same when a third branch appears that shares more of its past.
template <class Shared>
Branch walk_back(const Part& part, Shared shared) {
  const auto& v = *part.version;
  Branch out{v.event, v.hlc, v.host, {}};
  bool own = true;
  for (const auto& a : part.facts.recent) {
    if (shared(a)) {
      out.base = a.event;
      break;
    }
    own = own && a.event.client == v.event.client;
    if (!own) continue;
    out.event = a.event;
    out.hlc = a.hlc;
  }
  return out;
}

Branch branch_by_ancestors(const Group& g, const std::vector<Group>& groups) {
  const Version& v = *g.latest().version;
  if (groups.size() == 1) return {v.event, v.hlc, v.host, {}};
  const auto shared = [&](const Save& save) {
    return std::any_of(groups.begin(), groups.end(), [&](const Group& other) {
      if (&other == &g) return false;
      return has(other.events, save.event) ||
             std::any_of(other.members.begin(), other.members.end(), [&](const Part* l) {
               return l->facts.has_seen(save) || (l->entry.branch && l->entry.branch->base == save.event);
             });
    });
  };
  Branch oldest = walk_back(g.latest(), shared);
  for (const Part* member : g.members) {
    const Branch b = walk_back(*member, shared);
    if (rank(b) < rank(oldest)) oldest = b;
  }
  return oldest;
}

/// The markers of a row leave these versions under their sibling names, and keep these branches.
struct Marks {
  std::vector<EventId> left;  // sorted
  std::vector<Dot> left_dots;
  std::map<EventId, Branch> kept;

  void add(const Marker& marker) {
    left.insert(left.end(), marker.left.begin(), marker.left.end());
    std::sort(left.begin(), left.end());
    left_dots.insert(left_dots.end(), marker.left_dots.begin(), marker.left_dots.end());
    for (const auto& [event, branch] : marker.kept) {
      auto& known = kept.try_emplace(event, branch).first->second;
      if (rank(known) < rank(branch)) known = branch;
    }
  }
};

/// Returns the branch that `part` had when a removal of the plain name left it. The marker has the branch's first
/// event, whatever else has gone from the row.
std::optional<Branch> branch_left(const Part& part, const Marks& marks) {
  const auto& v = *part.version;
  if (has(marks.left, v.event)) return Branch{v.event, v.hlc, v.host, {}};
  for (const auto& a : part.facts.recent) {
    if (has(marks.left, a.event)) return Branch{a.event, a.hlc, v.host, {}};
  }
  return std::nullopt;
}

bool is_left(const Part& part, const Marks& marks) {
  const auto& written = part.entry.branch;
  if (const auto kept = marks.kept.find(part.version->event); kept != marks.kept.end() && kept->second.left)
    return true;
  if ((written && written->left) || std::ranges::count(marks.left_dots, part.version->dot) != 0) return true;
  // A program may go on with a database that has lost.
  const auto leaves_branch = [&](const auto& kept) { return kept.second.left && kept.second.event == written->event; };
  if (part.facts.is_logged && written && std::ranges::any_of(marks.kept, leaves_branch)) return true;
  // Its writer had it under the plain name, and has begun a log there, which fits no other version.
  if (part.facts.is_logged && !has(marks.left, part.version->event)) return false;
  return branch_left(part, marks) || (written && has(marks.left, written->event));
}

/// The bytes of a sibling that was left may have been written to the plain name since. Then that version counts.
void find_left(Group& g, const Marks& marks) {
  const auto left =
      std::stable_partition(g.members.begin(), g.members.end(), [&](const Part* m) { return !is_left(*m, marks); });
  g.left = left == g.members.begin();
  if (g.left) return;
  g.older.insert(g.older.end(), left, g.members.end());
  g.members.erase(left, g.members.end());
}

/// Returns the branch that `g` was given, by a marker or by its writers; else the one that its ancestors give. Equal
/// bytes on several branches have the best of them: a copy of a sibling to the plain name keeps that name.
Branch branch_of(const Group& g, const Marks& marks) {
  if (const auto kept = marks.kept.find(g.latest().version->event); kept != marks.kept.end()) return kept->second;
  std::optional<Branch> given;
  for (const Part* member : g.members) {
    const auto kept = marks.kept.find(member->version->event);
    const auto b = kept != marks.kept.end() ? std::optional(kept->second) : member->entry.branch;
    if (b && (!given || rank(*given) < rank(*b))) given = b;
  }
  if (given) return *given;
  for (const Part* member : g.members) {
    if (auto left = branch_left(*member, marks)) return *left;
  }
  return g.own;
}

/// If two hosts edit the same sibling apart, two branches have one first event. The later edit keeps the name. Each
/// other edit becomes a branch of its own that ranks just below, so that the plain name stays where it is.
void split_forked(std::vector<Group>& groups) {
  const std::vector<Group> before = groups;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const bool goes_on = std::none_of(before.begin(), before.end(), [&](const Group& other) {
      return &other != &before[i] && other.branch.event == before[i].branch.event &&
             rank(before[i].own) < rank(other.own);
    });
    if (goes_on) continue;
    groups[i].branch = before[i].own;
    groups[i].branch.hlc = rank_for(Claim::kForks, before[i].branch.hlc);
  }
  // Two branches may still have one first event. The event of a version is unique, so each changes at most once.
  const auto claim = [](const Group& g) {
    return std::tuple(g.branch.event != g.latest().version->event, rank(*g.latest().version));
  };
  for (bool again = true; std::exchange(again, false);) {
    for (auto& g : groups) {
      const auto keeps_it = [&](const Group& other) {
        return other.branch.event == g.branch.event && claim(other) < claim(g);
      };
      if (std::none_of(groups.begin(), groups.end(), keeps_it)) continue;
      g.branch.event = g.latest().version->event;
      again = true;
    }
  }
}

void find_branches(std::vector<Group>& groups, const Marks& marks) {
  for (auto& g : groups) find_left(g, marks);
  join(groups, gives_way);
  for (auto& g : groups) {
    g.own = branch_by_ancestors(g, groups);
    g.branch = branch_of(g, marks);
  }
  split_forked(groups);
}

struct Removal {
  Facts facts;
  Marker marker;
};

/// Takes out the groups of which others have removed the content, and which have changed nothing but attributes since.
/// Their versions go to `hidden`. What a removal left on purpose stays. The content of a linked file must have been
/// seen at the removal of each name.
void take_removed(std::vector<Group>& groups, const std::vector<Removal>& removals, bool is_linked,
                  std::vector<Dot>& hidden) {
  std::erase_if(groups, [&](const Group& g) {
    const auto removes = [&](const Removal& removal) {
      const auto& left = removal.marker.left;
      const auto& left_dots = removal.marker.left_dots;
      return std::all_of(g.members.begin(), g.members.end(), [&](const Part* part) {
        return has_seen_content(removal.facts, part->facts) &&
               std::find(left_dots.begin(), left_dots.end(), part->version->dot) == left_dots.end() &&
               std::none_of(left.begin(), left.end(), [&](const EventId& event) { return has(g.events, event); });
      });
    };
    if (!g.has_parts() || std::none_of(removals.begin(), removals.end(), removes)) return false;
    if (is_linked && !std::all_of(removals.begin(), removals.end(), removes)) return false;
    for (const auto* part : g.all()) hidden.push_back(part->version->dot);
    return true;
  });
}

/// Takes out the pointers that an undoing has put again, while another host ended them. That host drops their links.
void take_ended_pointers(std::vector<Part>& live, const Row& row, std::vector<Dot>& hidden) {
  std::erase_if(live, [&](const Part& part) {
    if (!part.entry.body || part.facts.undone.empty() || part.facts.unlinked) return false;
    const auto ends_it = [&](const Version& other) {
      const bool is_same = !other.tombstone && decode_entry(other.value).value_or(Entry{}).body == part.entry.body;
      return !is_same && has_seen_content(facts_of(other), part.facts);
    };
    if (std::ranges::none_of(row.versions, ends_it)) return false;
    hidden.push_back(part.version->dot);
    return true;
  });
}

/// Whether `a` has the better claim to the plain name.
bool beats(const Group& a, const Group& b) {
  // Hosts that do not show a removed directory must agree with the others on the plain name.
  const auto is_for_all = [](const Group& g) {
    return std::ranges::any_of(g.members, [](const Part* part) { return audience_of(*part->version).empty(); });
  };
  if (is_for_all(a) != is_for_all(b)) return is_for_all(a);
  if (a.is_directory() != b.is_directory()) return a.is_directory();
  if (a.is_directory() && a.latest().entry.directory_id != b.latest().entry.directory_id) {
    return a.latest().entry.directory_id < b.latest().entry.directory_id;
  }
  // The log has a plain name, and a database program would apply it to any version that it finds there.
  const auto has_log = [](const Group& g) { return with_log(g.members) != nullptr; };
  if (has_log(a) != has_log(b)) return has_log(a);
  return rank(b.branch) < rank(a.branch);
}

std::vector<Shown> show(const std::vector<Group>& groups) {
  const Group* winner = nullptr;
  for (const auto& g : groups) {
    if (!g.left && (winner == nullptr || beats(g, *winner))) winner = &g;
  }
  std::vector<Shown> out;
  for (const auto& g : groups) {
    Shown s;
    s.plain = &g == winner;
    auto merged = g.has_parts() ? merge_parts(g.all()) : g.latest();
    if (merged.entry.body) {
      for (const Part* same : g.members) {
        if (same->version->event != merged.version->event) merged.facts.see(same->facts);
      }
    }
    s.entry = std::move(merged.entry);
    s.facts = std::move(merged.facts);
    s.version = *g.latest().version;
    s.branch = g.branch;
    s.left = g.left;
    s.keeps_number = std::none_of(groups.begin(), groups.end(), [&](const Group& other) {
      return &other != &g && other.latest().entry.file_id == g.latest().entry.file_id &&
             std::tie(other.branch.hlc, other.branch.event) < std::tie(g.branch.hlc, g.branch.event);
    });
    for (const Part* m : g.all()) s.dots.push_back(m->version->dot);
    std::sort(s.dots.begin(), s.dots.end());
    s.dots.erase(std::unique(s.dots.begin(), s.dots.end()), s.dots.end());
    out.push_back(std::move(s));
  }
  return out;
}

void prefer_own_note(std::vector<Shown>& shown, std::string_view plain_name, std::string_view host) {
  const auto is_own = [&](const Shown& one) {
    return one.version.host == host && is_owner_note(plain_name, one.entry);
  };
  const auto plain = std::ranges::find(shown, true, &Shown::plain), own = std::ranges::find_if(shown, is_own);
  if (own == shown.end() || (plain != shown.end() && (is_own(*plain) || !is_owner_note(plain_name, plain->entry))))
    return;
  if (plain != shown.end()) plain->plain = false;
  own->plain = true;
  own->left = false;
}

/// Names the siblings. Tags grow until all names differ.
void name_siblings(std::vector<Shown>& shown, std::string_view plain_name) {
  std::vector<std::size_t> chars(shown.size(), kTagChars);
  for (bool again = true; again;) {
    again = false;
    for (std::size_t i = 0; i < shown.size(); ++i) {
      auto& s = shown[i];
      s.name = s.plain ? std::string(plain_name)
                       : sibling_name(plain_name, host_label(s.branch.host), tag_of(s.branch.event, chars[i]));
    }
    std::vector<bool> grow(shown.size(), false);
    for (std::size_t i = 0; i < shown.size(); ++i) {
      for (std::size_t j = 0; j < i; ++j) {
        if (shown[i].name == shown[j].name) grow[i] = grow[j] = true;
      }
    }
    for (std::size_t i = 0; i < shown.size(); ++i) {
      if (!grow[i] || chars[i] == kMaxTagChars) continue;
      ++chars[i];
      again = true;
    }
  }
}

void count_links(View* view) {
  auto& links = view->links;
  std::sort(links.begin(), links.end(), [](const auto& a, const auto& b) { return a.second.place < b.second.place; });
  for (std::size_t i = 0; i < links.size(); ++i) {
    if (i == 0 || links[i].second.place != links[i - 1].second.place) ++view->link_count;
  }
}

}  // namespace

bool View::has_link(const FileId& id) const {
  return std::any_of(links.begin(), links.end(), [&](const auto& link) { return link.second.id == id; });
}

const Shown* View::find(std::string_view name) const {
  const auto it = std::find_if(names.begin(), names.end(), [&](const Shown& s) { return s.name == name; });
  return it == names.end() ? nullptr : &*it;
}

std::vector<Dot> View::all_dots() const {
  std::vector<Dot> out = hidden;
  for (const auto& s : names) out.insert(out.end(), s.dots.begin(), s.dots.end());
  std::sort(out.begin(), out.end());
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

const Shown* View::covered() const {
  const auto it = std::ranges::find(unseen, kAllHosts, [](const Shown& one) { return one.entry.own_host; });
  return it == unseen.end() ? nullptr : &*it;
}

std::vector<Shown> View::names_of_all_hosts() && {
  std::ranges::move(unseen, std::back_inserter(names));
  return std::move(names);
}

namespace {

using Layers = std::map<NodeId, Row>;  // with their versions alone

/// Adds the row's other layers to `others`.
View view_of_layer(const Row& row, std::string_view plain_name, std::string_view host, NodeId layer, NodeId reader,
                   Layers& others) {
  View view{.layer = layer};
  const auto is_other = [&](const Version& version, const auto& decoded) {
    if (decoded.own_host != layer) others[decoded.own_host].versions.push_back(version);
    if (decoded.own_host == layer && decoded.own_file) view.own_file = decoded.own_file;
    return decoded.own_host != layer;
  };
  std::vector<Part> live;
  std::vector<Removal> removals;
  Marks marks;
  const bool is_linked = plain_name == kBodyName;
  if (!is_linked) live.reserve(row.versions.size());
  for (const auto& v : row.versions) {
    if (v.tombstone) {
      auto marker = decode_marker(v.value);
      if (!marker) continue;
      view.generation = std::max(view.generation, marker->generation);
      if (is_other(v, *marker)) continue;
      if (is_linked) view.linked_ns = std::max(view.linked_ns, v.time_ns);
      if (marker->link) {
        view.links.emplace_back(v.dot, std::move(*marker->link));
        continue;
      }
      view.hidden.push_back(v.dot);
      marks.add(*marker);
      auto facts = facts_of(v);
      if (facts.drops_link()) view.unlinks.push_back(v.dot);
      if (facts.place) view.trails.push_back({v.dot, facts, !marker->left.empty()});
      if (facts.is_removal) removals.push_back({std::move(facts), std::move(*marker)});
      continue;
    }
    auto entry = decode_entry(v.value);
    if (!entry) entry = unreadable_entry(v);
    view.generation = std::max(view.generation, entry->generation);
    if (is_other(v, *entry) || !is_shown_to(v, reader)) continue;
    const auto digest = content_digest(*entry);
    live.push_back({&v, std::move(*entry), digest, facts_of(v)});
  }
  std::sort(view.trails.begin(), view.trails.end(),
            [](const Trail& a, const Trail& b) { return b.facts.went_at() < a.facts.went_at(); });
  count_links(&view);
  take_ended_pointers(live, row, view.hidden);
  if (live.empty()) return view;
  auto groups = make_groups(live);
  join(groups, is_part_of);
  if (view.links.empty()) take_removed(groups, removals, is_linked, view.hidden);
  find_branches(groups, marks);
  view.names = show(groups);
  if (view.has_siblings() && !host.empty()) prefer_own_note(view.names, plain_name, host);
  name_siblings(view.names, plain_name);
  std::sort(view.names.begin(), view.names.end(),
            [](const Shown& a, const Shown& b) { return a.plain != b.plain ? a.plain : a.name < b.name; });
  return view;
}

}  // namespace

View view_of(const Row& row, std::string_view plain_name, std::string_view host, NodeId reader) {
  Layers layers, none;
  auto view = view_of_layer(row, plain_name, host, kAllHosts, reader, layers);
  std::vector<Shown> unseen;
  for (const auto& [layer, versions] : layers) {
    auto other = view_of_layer(versions, plain_name, host, layer, reader, none);
    other.generation = view.generation;
    const bool is_inherited = reader != kAllHosts && !layers.contains(reader) && other.own_file &&
                              other.own_file->host_name == host &&
                              (!view.own_file || layers.at(view.layer).latest() < versions.latest());
    if (layer == reader && other.own_file && !host.empty()) other.own_file->host_name = host;
    if (layer == reader || is_inherited) std::swap(view, other);
    std::ranges::move(other.names, std::back_inserter(unseen));
  }
  view.unseen = std::move(unseen);
  return view;
}

View view_with_own_files(const Row& row, std::string_view plain_name, const ReadingHost& host) {
  if (has_own_files(row)) {
    if (auto own = view_of(row, plain_name, host.name, host.id); own.own_file) return own;
  }
  return view_of(row, plain_name);
}

std::vector<View> views_of_own_files(const Row& row, std::string_view plain_name) {
  std::vector<View> out;
  if (!has_own_files(row)) return out;
  Layers layers, none;
  view_of_layer(row, plain_name, {}, kAllHosts, kAllHosts, layers);
  for (const auto& [layer, versions] : layers) {
    auto view = view_of_layer(versions, plain_name, {}, layer, kAllHosts, none);
    if (view.own_file) out.push_back(std::move(view));
  }
  return out;
}

bool is_same_thing(const Shown& now, const Shown& before) {
  const auto is_directory = [](const Entry& entry) { return entry.type == FileType::kDirectory && !entry.unreadable; };
  if (now.facts.is_same_file(before.facts)) return true;
  // Equal files of two makers show as one, with the identity of either.
  if (std::ranges::find_first_of(now.dots, before.dots) != now.dots.end()) return true;
  return now.facts.origin == Facts::Origin::kRenewed && is_directory(now.entry) && is_directory(before.entry) &&
         now.entry.directory_id == before.entry.directory_id;
}

std::string name_with_label(std::string_view name, std::string_view label) {
  const auto at = extension_at(name);
  const auto extension = name.substr(at);
  std::string out(cut_utf8(name.substr(0, at), kMaxNameBytes - label.size() - extension.size()));
  return out.append(label).append(extension);
}

std::string sibling_name(std::string_view plain_name, std::string_view host, std::string_view tag) {
  return name_with_label(plain_name, std::string(".+").append(host).append("-").append(tag));
}

std::string linked_name(const Shown& shown, std::string_view name) {
  if (shown.plain) return std::string(name);
  return sibling_name(name, host_label(shown.branch.host), shown.name.substr(shown.name.rfind('-') + 1));
}

std::optional<ParsedSibling> parse_sibling_name(std::string_view name) {
  if (name.size() > kMaxNameBytes) return std::nullopt;
  for (auto at = name.find(".+"); at != std::string_view::npos; at = name.find(".+", at + 1)) {
    auto rest = name.substr(at + 2);
    const auto host = rest.substr(0, run_length(rest, is_host_char));
    if (at == 0 || host.empty() || host.size() > kMaxHostChars || rest.size() == host.size()) continue;
    if (rest[host.size()] != '-') continue;
    rest.remove_prefix(host.size() + 1);
    const auto tag = rest.substr(0, run_length(rest, is_tag_char));
    if (tag.size() < kTagChars || tag.size() > kMaxTagChars) continue;
    rest.remove_prefix(tag.size());
    std::string plain(name.substr(0, at));
    plain.append(rest);
    // An extension may look like a label. Only a name that sibling_name() would make is a sibling's.
    if (sibling_name(plain, host, tag) != name) continue;
    return ParsedSibling{std::move(plain), name.size() + kMaxUtf8Tail >= kMaxNameBytes};
  }
  return std::nullopt;
}

std::string host_label(std::string_view host) {
  std::string out;
  for (char c : host) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    if (is_host_char(c) && out.size() < kMaxHostChars) out.push_back(c);
  }
  return out.empty() ? "host" : out;
}

}  // namespace kinfs::fs
