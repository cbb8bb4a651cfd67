/** What `patina status` adds about credentials that end. */
import { X509Certificate } from "node:crypto";
import { endingText, isEnding } from "@patina/api";
import { messageOf } from "@patina/base";
import { certificateFor, type Fleet } from "@patina/operator";
import { clientNameOf, clientUri, expiryOf } from "@patina/security";
import { systemNow } from "@patina/system";

/** A warning that more agents share gets one line. */
const REPEATS_MAX = 3;

export const EXPIRED =
  "has an expired certificate: run `patina fleet renew`. An enrolled host asks a signer by itself, and logs a refusal";

/** By OpenSSL's words. */
export function isExpired(thrown: unknown): boolean {
  return messageOf(thrown).includes("certificate has expired");
}

/** The caller's own certificate, unless `said` has it: agents learn of it only through this command. */
export function ownEnding(fleet: Fleet, cluster: string, said: readonly string[]): string[] {
  const pair = certificateFor(fleet, cluster, process.env);
  const leaf = pair && parsed(pair.certificate);
  const client = leaf && clientNameOf(leaf);
  if (leaf === undefined || client === undefined) return [];
  const ending = {
    kind: "certificate",
    id: clientUri(client),
    fromMs: Date.parse(leaf.validFrom),
    endMs: expiryOf(leaf),
  } as const;
  const { wallMs } = systemNow();
  const text = endingText(ending, cluster, wallMs);
  const isDue = isEnding(ending, wallMs) || wallMs >= ending.endMs;
  return isDue && !said.some((it) => it.includes(text)) ? [`${cluster}: ${text}`] : [];
}

/** Every agent warns of its cluster's tokens and authority. The lines have the form `CLUSTER AGENT: TEXT`. */
export function foldRepeats(lines: readonly string[]): string[] {
  const byText = new Map<string, string[]>();
  for (const line of lines) {
    const text = line.slice(Math.max(0, line.indexOf(": ")));
    const same = byText.get(text) ?? [];
    byText.set(text, same);
    same.push(line);
  }
  return [...byText].flatMap(([text, same]) =>
    same.length <= REPEATS_MAX ? same : `${same[0]?.slice(0, -text.length)} and ${same.length - 1} others${text}`,
  );
}

function parsed(certificate: string): X509Certificate | undefined {
  try {
    return new X509Certificate(certificate);
  } catch {
    return undefined; // Every request has failed with it, and is reported.
  }
}
