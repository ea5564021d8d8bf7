// ClientAccess: the exports for one client, and its rights below each directory. Pure and immutable.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/base/export_rule.h"
#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

struct ClientName {
  std::string certificate;  // the name in its certificate; empty if it has none
  std::string host;         // its address without the port; empty for a local client
  auto operator<=>(const ClientName&) const = default;
};

// The client's rule for each directory. If several apply, the most specific one counts: the one with its certificate's
// name, otherwise the one with the smallest network.
std::map<InodeId, ExportRule> closest_rules(const ExportRules& rules, const ClientName& client);
// A client to which both values of ExportRule::client apply, if one can exist.
std::optional<ClientName> client_of_both(const std::string& one, const std::string& other);

class ClientAccess {
 public:
  ClientAccess(const ExportRules& rules, const ClientName& client);

  bool nothing() const { return rules_.empty(); }
  // Whether the client has all rights, as if there were no exports.
  bool everything() const;
  // The rule for exactly this directory. Null if there is none; then the rule of the directory above applies.
  const ExportRule* rule_of(InodeId directory) const;
  const std::map<InodeId, ExportRule>& rules() const { return rules_; }
  // Whether both give the client the same rights.
  bool equals(const ClientAccess& other) const;
  // As which users the client acts; nothing if that depends on the export.
  std::optional<ActsAs> acts_as() const;
  // The user of a command, as the exports map it. A command may affect several exports, so one export that maps users
  // takes the administrator's rights in all of them. A user whom they map in different ways becomes kUnknownUser.
  User mapped(User user) const;

  // These are clauses for the message of a refusal.
  // Names the exports that take rights from this user of a command. Empty if none does.
  std::string restriction(const User& user) const;
  // Names the exports that keep the client from having all rights.
  std::string confinement() const;

 private:
  std::map<InodeId, ExportRule> rules_;
};

// The user of a command within one export.
User mapped_user(const ActsAs& as, User user);
// "the export of /shared to laptop"
std::string export_name(const ExportRule& rule);

// Whether two rules give the same rights below their directories. Null: no rights.
bool same_rights(const ExportRule* a, const ExportRule* b);
// Whether `before` gives a right that `after` does not. Null: no rights.
bool is_narrower(const ExportRule* before, const ExportRule* after);

// Checks that ExportRule::client is the name of a certificate, a network or "*". kInvalid, with the reason.
Result<void> check_client(const std::string& client);

}  // namespace cairn
