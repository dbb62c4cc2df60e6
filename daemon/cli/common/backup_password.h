// A password that kinfs has made up for a backup burns with the host, unless the user has a copy. So the status asks
// for attention until the user has shown a copy. Other hosts do not learn of this.
#pragma once

#include <cstddef>
#include <string>

#include "daemon/base/status.h"

namespace kinfs::daemon {

/// A made-up password has so many hexadecimal digits, and its file has a line break after them.
inline constexpr std::size_t kMadeUpPasswordDigits = 40;

/// The files of a host's backup have one stem, and these endings among others.
inline constexpr const char* kPasswordEnding = ".password";
inline constexpr const char* kKeptEnding = ".kept";    // exists if the user has the password
inline constexpr const char* kKnownEnding = ".known";  // lists the repositories that have existed
inline constexpr const char* kDailyEnding = ".repository";  // names the one of the daily backup
inline constexpr const char* kVariablesEnding = ".env";

/// Returns the stem of this user's files for the host at `socket`, an absolute path.
std::string backup_stem(const std::string& socket);
/// Returns the stem of those that have the endings above. The shares of a machine may have it in common.
std::string backup_secrets_stem(const std::string& socket);
/// Whether the password file at `stem` looks made up, and is not known to be kept. Needs no right to read the file.
bool is_password_unconfirmed(const std::string& stem);
/// Returns what the user must do about such a password.
std::string confirm_password_words(const std::string& stem, const std::string& socket);
/// Adds a problem if a backup of this user or of root depends on such a password.
void add_backup_password_status(Status& status, const std::string& socket);

}  // namespace kinfs::daemon
