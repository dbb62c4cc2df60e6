// The option --import of init, join and mount: its questions, its plan, and the order of its steps.
#pragma once

#include "daemon/cli/common/importer.h"
#include "daemon/cli/files/ignored_files.h"
#include "daemon/cli/files/import_offer.h"
#include "daemon/cli/files/import_plan.h"

namespace kinfs::daemon {

struct ImportOptions {
  bool is_first = false;        // the command is init
  bool yes = false;             // ask nothing; ignored folders become local
  bool shares_ignored = false;  // ask nothing about ignored files, and share all
  bool becomes_near = false;    // the host roams only during the import
};

class ImportCommand : public Importer {
 public:
  /// Reads `options` only in the two calls.
  explicit ImportCommand(const ImportOptions& options) : options_(options) {}
  Result<void> confirm(const std::string& folder) override;
  int run(const std::string& originals, const std::string& mount) override;

 private:
  bool asks() const;
  /// Gives the patterns the scopes that the cluster knows. Fails with kRefused if one would then cover all folders.
  Result<void> adapt_patterns(const OpenPath& mount);
  /// Prints the plan. Returns it, unless it has an obstacle or the user declines it.
  std::optional<ImportPlan> agreed_plan(const OpenPath& from, const OpenPath& to) const;

  const ImportOptions& options_;
  IgnoredFiles local_;  // empty if all is to be shared
  std::set<std::string> listed_;  // the ignored paths that confirm() has printed
  bool lacks_consent_ = false;    // to share ignored files
  IgnoreFiles ignore_files_;
};

}  // namespace kinfs::daemon
