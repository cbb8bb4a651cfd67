/**
 * Generates entries of the table that tells users which Consul features Patina supports (`boundary.ts`). An entry is
 * `carried` (supported), `harmless` (ignored without affecting lookups) or `unsupported`.
 *
 * The entries are derived from the parsers' rules, so that the two cannot disagree. For example, the parsers refuse the
 * field `udp`, so `UDP` is listed as unsupported, with their reason.
 */
import { type Fields, plainKey } from "./fields.js";
import { carried, harmless, LISTED_FIELDS, type Treatment, unsupported } from "./listed-fields.js";
import { SCOPES } from "./scopes.js";

export interface Entry extends Treatment {
  /**
   * What happens if a client uses the feature. `reported`: it is ignored with a warning from the registrar. `refused`:
   * the request gets status 400. `unanswered`: the DNS name has no records.
   */
  readonly reaction?: "reported" | "refused" | "unanswered";
}

export type Entries = Readonly<Record<string, Entry>>;

/** Consul's spelling of the fields that have more than one capital letter. */
const SPELLINGS =
  `AI AliasNode AliasService CheckID DeregisterCriticalServiceAfter DisableRedirects DockerContainerID EnableTagOverride
  FailuresBeforeCritical FailuresBeforeWarning GRPC GRPCUseTLS H2PING H2PingUseTLS HTTP ID OSService OutputMaxSize ScriptArgs ServiceID
  SocketPath SuccessBeforePassing TaggedAddresses TCP TCPUseTLS TLSServerName TLSSkipVerify TTL UDP`.split(/\s+/);
/** Ignoring these fields changes no lookup, so they are listed as harmless, even though the registrar warns of them. */
const HARMLESS_FIELDS = ["locality", "token", "id", "serviceid"];
/** Patina's own `weight` is not listed, because Consul has no such field. Consul's `weights` is a different field. */
const PATINA_ONLY_FIELD = "weight";

/** `fields` says how a parser handles each field of a service or check definition, by its name in lower case. */
export function fieldEntries(fields: Fields): Entries {
  const consulSpelling = (key: string): string =>
    SPELLINGS.find((name) => plainKey(name) === key) ?? key.charAt(0).toUpperCase() + key.slice(1);
  const consulFields = Object.entries(fields).filter(([key]) => key !== PATINA_ONLY_FIELD);
  return Object.fromEntries(consulFields.map(([key, handling]) => [consulSpelling(key), fieldEntry(key, handling)]));
}

function fieldEntry(key: string, handling: Fields[string]): Entry {
  if (handling.kind === "followed") {
    // The parser always honours the field. Among such fields, only `Weights` comes with a note.
    const note = key === "weights" ? LISTED_FIELDS.service["Weights"]?.note : "";
    return carried(note);
  }
  // The parser honours the field in one kind of check, like `TCPUseTLS` in a TCP check.
  if (handling.kind === "of-kind") return carried(`only in a check with \`${handling.check.toUpperCase()}\``);
  if (handling.kind === "reported") {
    // The parser ignores the field with a warning, but perhaps only in files. `DeregisterCriticalServiceAfter`, for
    // example, works in an HTTP request, and so counts as supported.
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
    // Selecting a scope is refused, except with the values in `own`: `?ns=staging` fails, but `?ns=default` works.
    const accepted = scope.own.map((value) => `\`${value}\``).join(" and ");
    const note = scope.own.length === 0 ? scope.why : `${scope.why}, so it accepts ${accepted}`;
    const names = [scope[selectedBy] ?? []].flat();
    for (const name of names) entries[name] = refused(note);
  }
  return entries;
}

export const refused = (note: string): Entry => ({ ...unsupported(note), reaction: "refused" });
