// The option --import of init, join and mount: its questions, its plan, and the order of its steps.
#pragma once

#include "daemon/cli/common/importer.h"
#include "daemon/cli/import/import_offer.h"
#include "daemon/cli/import/import_seed.h"
#include "daemon/cli/import/import_survey.h"
#include "daemon/cli/local/ignored_files.h"

namespace kinfs::daemon {

struct ImportOptions {
  bool is_first = false;        // the command is init
  bool yes = false;             // ask nothing; ignored folders become local
  bool shares_ignored = false;  // ask nothing about ignored files, and share all
  bool keeps_caches = false;    // ask nothing about ignored files, and share all but caches
  bool becomes_near = false;    // the host roams only during the import
  bool moves = false;           // each original goes as soon as its copy is safe
  bool is_dry_run = false;
  bool takes_cluster_owners = false;  // even if they are other people than the originals'
};

class ImportCommand : public Importer {
 public:
  /// Reads `options` only in the calls below.
  explicit ImportCommand(const ImportOptions& options) : options_(options) {}
  bool is_dry_run() const override { return options_.is_dry_run; }
  Result<void> confirm(const std::string& directory, const std::string& data_dir, Start start) override;
  int agree(Target& target) override;
  int run(const std::string& place) override;

 private:
  bool asks() const;
  Result<void> ask_about_ignored();
  /// Lets the user choose on the terminal. Fails with kCancelled unless the rest may be shared.
  Result<void> choose_local(const IgnoredFiles& proposal);
  Result<void> check_room(std::uint64_t equal_bytes) const;
  Result<void> check_owners(Target& target) const;
  int agree_on_plan(Target& target);
  /// Prints the plan. Returns it, unless it has an obstacle or the user declines it.
  std::optional<ImportPlan> agreed_plan(const OpenPath& to, const fs::IdMap& ids) const;

  const ImportOptions& options_;
  std::string directory_, data_dir_;
  Start start_ = Start::kNewHost;
  std::optional<OpenPath> from_;  // locked against a second import
  ImportSurvey survey_;
  ImportRecord record_;  // of earlier runs
  std::optional<ImportSeed> seed_;
  std::optional<ImportPlan> plan_;
  IgnoredFiles local_;  // empty if all is to be shared
  std::set<std::string> listed_;  // the ignored paths that confirm() has printed
  LocalChoice listed_by_;
  IgnoreFiles ignore_files_;
};

}  // namespace kinfs::daemon
