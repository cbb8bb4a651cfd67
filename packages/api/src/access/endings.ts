/** Decides when the end of a credential is worth a warning, and words it. Agents and `patina status` share this. */

const DAY_MS = 86_400_000;
/** The warning begins this long before the end, or in the last third of a shorter term. It lasts as long after the end. */
export const WARN_BEFORE_MS = 30 * DAY_MS;
/** A credential for a day or less is meant to end. The hour allows for certificates, which are dated back. */
const BRIEF_MS = DAY_MS + 3_600_000;
/** Further credentials are only counted. */
const NAMED_MAX = 5;

/** From when to when a credential was made or last extended; Unix ms. */
export interface Span {
  readonly fromMs: number;
  readonly endMs: number;
}

export interface Ending extends Span {
  readonly kind: "token" | "join token" | "certificate";
  /** A token's id, or the URI in a certificate. */
  readonly id: string;
  /** Who uses a token. */
  readonly name?: string;
}

function warningMs({ fromMs, endMs }: Span): number {
  return endMs - fromMs <= BRIEF_MS ? 0 : Math.min(WARN_BEFORE_MS, (endMs - fromMs) / 3);
}

export function isEnding(span: Span, nowMs: number): boolean {
  return Math.abs(span.endMs - nowMs) < warningMs(span);
}

/** A credential is in use if a request had it during its warning, or in as long a time before: so a monthly job counts. */
export function countsAsUse(span: Span, atMs: number): boolean {
  return atMs < span.endMs && span.endMs - atMs < 2 * warningMs(span);
}

/** One sentence for each, the earliest first. Undefined for none. */
export function endingsText(endings: readonly Ending[], cluster: string, nowMs: number): string | undefined {
  if (endings.length === 0) return undefined;
  const named = endings.toSorted((a, b) => a.endMs - b.endMs || a.id.localeCompare(b.id)).slice(0, NAMED_MAX);
  const more = endings.length > NAMED_MAX ? [`${endings.length - NAMED_MAX} more end soon`] : [];
  return [...named.map((ending) => endingText(ending, cluster, nowMs)), ...more].join("; ");
}

export function endingText({ kind, id, name = "", endMs }: Ending, cluster: string, nowMs: number): string {
  const ends = `${endMs <= nowMs ? "expired" : "expires"} at ${new Date(endMs).toISOString()}`;
  if (kind === "certificate")
    return `the certificate ${id} ${ends}: issue a new one, as \`patina tls client --help\` shows`;
  const where = cluster === "global" ? "--global" : `--region ${cluster}`;
  const user = name === "" ? "" : ` of ${JSON.stringify(name)}`;
  return `the ${kind} ${id}${user} ${ends}: run \`patina token extend ${id} ${where}\`, or revoke it`;
}
