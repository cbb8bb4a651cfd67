/** What `patina status` adds about credentials that end. */
import { X509Certificate } from "node:crypto";
import { endingText, isEnding } from "@patina/api";
import { messageOf } from "@patina/base";
import { certificateFor, type Fleet } from "@patina/operator";
import { clientNameOf, clientUri, expiryOf } from "@patina/security";
import { systemNow } from "@patina/system";

/** By OpenSSL's words. */
export function isExpired(thrown: unknown): boolean {
  return messageOf(thrown).includes("certificate has expired");
}

/** The caller's own certificate, unless `said` has it: agents learn of it only through this command. */
export function ownEnding(fleet: Fleet, cluster: string, said: readonly string[]): string | undefined {
  const pair = certificateFor(fleet, cluster, process.env);
  const leaf = pair && parsed(pair.certificate);
  const client = leaf && clientNameOf(leaf);
  if (leaf === undefined || client === undefined) return undefined;
  const ending = {
    kind: "certificate",
    id: clientUri(client),
    fromMs: Date.parse(leaf.validFrom),
    endMs: expiryOf(leaf),
  } as const;
  const { wallMs } = systemNow();
  const text = endingText(ending, cluster, wallMs);
  const isDue = isEnding(ending, wallMs) || wallMs >= ending.endMs;
  return isDue && !said.some((it) => it.includes(text)) ? text : undefined;
}

function parsed(certificate: string): X509Certificate | undefined {
  try {
    return new X509Certificate(certificate);
  } catch {
    return undefined; // Every request has failed with it, and is reported.
  }
}
