#include "daemon/cli/help/completion.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <utility>

#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kBashScript = R"sh(# Completion of kinfs(1) for bash.
_kinfs() {
  local rest=${COMP_LINE:0:COMP_POINT} piece words=() answer=()
  # bash splits words at = and : too. Join these pieces again.
  for piece in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
    if [[ ${#words[@]} -eq 0 || $rest == [[:space:]]* ]]; then words+=(""); fi
    rest=${rest#"${rest%%[![:space:]]*}"}
    words[-1]+=${rest:0:${#piece}}
    rest=${rest:${#piece}}
  done
  mapfile -t answer < <("${1/#\~/$HOME}" --complete "${words[@]:1}" 2>/dev/null)
  COMPREPLY=()
  case ${answer[0]-} in
    files) compopt -o default ;;
    directories) compopt -o dirnames ;;
    words) for piece in "${answer[@]:1}"; do COMPREPLY+=("${piece%%$'\t'*}"); done ;;
  esac
}
complete -F _kinfs kinfs
)sh";

constexpr const char* kZshScript = R"sh(#compdef kinfs
# Completion of kinfs(1) for zsh.
_kinfs() {
  local -a answer candidates
  local program=${${(Q)words[1]}/#\~/$HOME}
  answer=("${(@f)$($program --complete "${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)}")
  compset -P 1 '--*='
  case $answer[1] in
    files) _files ;;
    directories) _files -/ ;;
    *)
      candidates=(${${answer[2,-1]%$'\t'}/$'\t'/:})
      _describe kinfs candidates ;;
  esac
}
# zsh loads this file from $fpath at the first Tab, unless the user has sourced it.
if [[ $zsh_eval_context[-1] == loadautofunc ]]; then _kinfs "$@"; else compdef _kinfs kinfs; fi
)sh";

constexpr const char* kFishScript = R"sh(# Completion of kinfs(1) for fish.
function __kinfs_candidates
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l program (string replace -r '^~' -- $HOME $words[1])
    set -l answer ($program --complete $words[2..] "$word" 2>/dev/null)
    set -l option (string match -r -- '^--[^=]*=' "$word")
    # fish offers files for a command that it does not know.
    switch "$answer[1]"
        case files
            complete -C "__kinfs_unknown $word"
        case directories
            complete -C "__kinfs_unknown $word" | string match -- '*/'
        case words
            string join -- \n "$option"$answer[2..]
    end
end
complete -c kinfs -f -a '(__kinfs_candidates)'
)sh";

/// Where the finished words of a command line have led.
struct TypedLine {
  const CommandOutline& root;
  const CommandOutline* command = &root;
  const OptionOutline* open_option = nullptr;     // it still lacks its value
  std::map<std::string, std::string> given = {};  // the options so far, with their values
  std::size_t arguments = 0;
  bool takes_options = true;  // until "--"
  bool is_help = false;       // only names of commands follow
  bool is_lab = false;        // its hosts are not those of this host's cluster

  bool is_option(const std::string& word) const {
    return takes_options && open_option == nullptr && word.starts_with('-');
  }

  void take_option(const std::string& word) {
    const auto equals = word.find('=');
    const auto name = word.substr(0, equals);
    const auto* option = command->option(name);
    if (option == nullptr) option = root.option(name);
    takes_options = word != "--";
    if (option == nullptr) return;
    given[option->names.back()] = equals == std::string::npos ? "" : word.substr(equals + 1);
    if (equals == std::string::npos && !option->value.empty()) open_option = option;
  }

  void take(const std::string& word) {
    if (is_option(word)) return take_option(word);
    if (open_option != nullptr) {
      given[std::exchange(open_option, nullptr)->names.back()] = word;
    } else if (command == &root && word == "help" && !is_help) {
      is_help = true;
    } else if (const auto* next = arguments == 0 ? command->command(word) : nullptr) {
      command = next;
      is_lab |= word == "lab";
    } else {
      ++arguments;
    }
  }

  /// Returns the option or argument that the next word is a value of; null if there is none.
  const OptionOutline* next_value() const {
    const auto& all = command->arguments;
    if (open_option != nullptr || is_help || all.empty()) return open_option;
    if (arguments < all.size()) return &all[arguments];
    return all.back().repeats ? &all.back() : nullptr;
  }

  bool allows(const OptionOutline& option) const {
    const auto is_given = [this](const std::string& name) { return given.contains(name); };
    return (option.repeats || !is_given(option.names.back())) && std::ranges::none_of(option.excludes, is_given);
  }
};

/// Returns the names of hosts or volumes; none if the daemon does not answer at once: Tab must not hang.
std::vector<std::string> names_for(const OptionOutline& value, const std::string& command, const std::string& socket) {
  constexpr std::uint32_t kTabPatienceMs = 2000;
  auto session = Session::open(socket, kTabPatienceMs);
  std::vector<std::string> names;
  if (session && value.value == "HOST") {
    for (const auto& host : session->status().value_or(Status()).hosts) names.push_back(host.name);
  } else if (session) {
    if (value.names.empty() && command != "set") names = file_volumes(*session).value_or(names);
    for (const auto& one : command == "mount" ? Volumes() : ask_volumes(*session, {}).value_or(Volumes()))
      names.push_back(one.name);
  }
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-'; };
  std::erase_if(names, [&](const std::string& name) { return !std::ranges::all_of(name, is_plain); });
  return names;
}

const char* kind_of_candidates(const OptionOutline* value) {
  if (value == nullptr) return "words";
  if (value->value.ends_with("DIR") || value->value == "DEST") return "directories";
  return value->value == "PATH" || value->value == "FILE" ? "files" : "words";
}

}  // namespace

int print_completion_script(const std::string& shell) {
  const auto* script = shell == "bash"   ? kBashScript
                       : shell == "zsh"  ? kZshScript
                       : shell == "fish" ? kFishScript
                                         : nullptr;
  if (script == nullptr)
    return wrong_usage(
        fmt::format("there is no completion for the shell '{}'; name bash, zsh or fish", printable(shell)));
  fmt::print("{}", script);
  return kExitDone;
}

int print_completions(const CommandOutline& root, std::vector<std::string> words) {
  if (words.empty()) words.emplace_back();
  auto begun = words.back();
  words.pop_back();
  TypedLine line{root};
  for (const auto& word : words) line.take(word);
  if (const auto equals = begun.find('='); line.is_option(begun) && equals != std::string::npos) {
    line.take_option(begun.substr(0, equals));
    if (line.open_option != nullptr) begun.erase(0, equals + 1);
  }
  const auto offer = [&begun](const std::string& word, const std::string& description) {
    if (word.starts_with(begun)) fmt::print("{}\t{}\n", word, description);
  };
  const auto* value = line.is_option(begun) ? nullptr : line.next_value();
  fmt::print("{}\n", kind_of_candidates(value));
  if (value != nullptr) {
    const bool is_name = (value->value == "HOST" || value->value == "VOLUME") && !line.is_lab;
    const auto socket = socket_path_of(line.given["--socket"]);
    for (const auto& word : is_name ? names_for(*value, line.command->name, socket) : value->choices) {
      offer(word, "");
    }
  } else if (line.is_option(begun)) {
    auto options = line.command->options;
    if (const auto* socket = root.option("--socket");
        socket != nullptr && line.command->option("--socket") == nullptr) {
      options.push_back(*socket);
    }
    for (const auto& option : options) {
      if (line.allows(option)) offer(option.names.back(), option.description);
    }
  } else if (line.arguments == 0) {
    for (const auto& command : line.command->commands) offer(command.name, command.summary());
  }
  return kExitDone;
}

}  // namespace kinfs::daemon
