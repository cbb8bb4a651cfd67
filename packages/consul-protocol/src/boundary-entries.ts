/**
 * Generates entries of the manual's table of which Consul features Patina supports. They are derived from the rules by
 * which Patina parses Consul's requests and files, so that the table cannot disagree with the parsers:
 *
 *   What the parser does with a field       How the table rates the field
 *   honours it (`followed`, `of-kind`)      `carried`, which means supported
 *   ignores it with a warning (`reported`)  `unsupported`, or `harmless` if no lookup is affected
 *   ignores it only in files (`reported`)   `carried`, with a note
 *   rejects the definition (`refused`)      `unsupported`
 */
import { type Fields, normalizeFieldName } from "./fields.ts";
import { carried, harmless, LISTED_FIELDS, type Treatment, unsupported } from "./listed-fields.ts";
import { SCOPES } from "./scopes.ts";

export interface Entry extends Treatment {
  /**
   * What happens if a client uses the feature:
   * - `reported`: Patina ignores the feature with a warning.
   * - `refused`: the request gets status 400.
   * - `unanswered`: the DNS name has no records.
   */
  readonly reaction?: "reported" | "refused" | "unanswered";
}

export type Entries = Readonly<Record<string, Entry>>;

/** Consul's spelling of the fields that have more than one capital letter. */
const SPELLINGS =
  `AI AliasNode AliasService CheckID DeregisterCriticalServiceAfter DisableRedirects DockerContainerID EnableTagOverride
  FailuresBeforeCritical FailuresBeforeWarning GRPC GRPCUseTLS H2PING H2PingUseTLS HTTP ID OSService OutputMaxSize ScriptArgs ServiceID
  SocketPath SuccessBeforePassing TaggedAddresses TCP TCPUseTLS TLSServerName TLSSkipVerify TTL UDP`.split(/\s+/);
/** The fields that are listed as harmless. Patina warns that it ignores them, but ignoring them changes no lookup. */
const HARMLESS_FIELDS = ["locality", "token", "id", "serviceid"];
/** Patina's own `weight` is not listed, because Consul has no such field. Consul's `weights` is a different field. */
const PATINA_ONLY_FIELD = "weight";

/** Returns an entry for each field of a service or check. `fields` has the parser's rules, by lower-case field name. */
export function fieldEntries(fields: Fields): Entries {
  const consulSpelling = (key: string): string =>
    SPELLINGS.find((name) => normalizeFieldName(name) === key) ?? key.charAt(0).toUpperCase() + key.slice(1);
  const consulFields = Object.entries(fields).filter(([key]) => key !== PATINA_ONLY_FIELD);
  return Object.fromEntries(consulFields.map(([key, handling]) => [consulSpelling(key), fieldEntry(key, handling)]));
}

/** Translates the parser's rule for one field (`handling`) into the table's entry. */
function fieldEntry(key: string, handling: Fields[string]): Entry {
  if (handling.kind === "followed") {
    // The parser always honours the field. Among such fields, only `Weights` comes with a note.
    const note = key === "weights" ? LISTED_FIELDS.service["Weights"]?.note : "";
    return carried(note);
  }
  // The parser honours the field in one kind of check, like `TCPUseTLS` in a TCP check.
  if (handling.kind === "of-kind") return carried(`only in a check with \`${handling.check.toUpperCase()}\``);
  if (handling.kind === "reported") {
    // The parser ignores the field with a warning. If it does so only in files, and honours the field in HTTP requests,
    // the field counts as supported. `DeregisterCriticalServiceAfter` is an example.
    const { only: ignoredOnlyIn } = handling;
    const worksInRequests = ignoredOnlyIn !== undefined && !ignoredOnlyIn.includes("request");
    if (worksInRequests) return carried(`only in a request, since ${handling.why}`);
  }
  // The remaining fields are ignored even in requests (`reported`), or make the definition invalid (`refused`).
  const treatment = HARMLESS_FIELDS.includes(key) ? harmless(handling.why) : unsupported(handling.why);
  return { ...treatment, reaction: handling.kind };
}

/** Returns an entry for each parameter, or each header, that selects a scope such as a namespace. */
export function scopeEntries(selectedBy: "parameters" | "header"): Entries {
  const entries: Record<string, Entry> = {};
  for (const scope of Object.values(SCOPES)) {
    // `own` has the only values that Patina accepts for the scope: `?ns=default` works, but `?ns=staging` is refused.
    const accepted = scope.own.map((value) => `\`${value}\``).join(" and ");
    const note = scope.own.length === 0 ? scope.why : `${scope.why}, so it accepts ${accepted}`;
    const names = [scope[selectedBy] ?? []].flat();
    for (const name of names) entries[name] = refused(note);
  }
  return entries;
}

export const refused = (note: string): Entry => ({ ...unsupported(note), reaction: "refused" });
