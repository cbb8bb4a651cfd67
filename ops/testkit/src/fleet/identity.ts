/**
 * Makes this process the operator of its fleets: its clients trust their authorities, and sign with the certificates of `patina fleet
 * init`. A process has one identity, so that identity serves all fleets.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { useIdentity } from "@patina/api/client";
import { signIdentity } from "@patina/security";

/** Well within the minute for which agents accept a signature. */
const SIGN_EVERY_MS = 10_000;

interface Credential {
  readonly authority: string;
  readonly header: () => Promise<string>;
}

/** By the URL of an agent's API. */
const credentials = new Map<string, Credential>();

/** Calls this agent with the certificate for its cluster in `dir`, from now on. Call it again after the files have changed. */
export function actAsOperator(api: string, cluster: string, dir: string, nowMs: () => number = Date.now): void {
  const read = (ending: string): string => readFileSync(join(dir, `${cluster}.${ending}`), "utf8");
  const pair = { certificate: read("crt"), key: read("key") };
  let signed: { readonly atMs: number; readonly header: Promise<string> } | undefined;
  const header = async (): Promise<string> => {
    const atMs = nowMs();
    if (signed === undefined || Math.abs(atMs - signed.atMs) > SIGN_EVERY_MS) {
      signed = { atMs, header: signIdentity(pair, new URL(api).hostname, atMs) };
    }
    return signed.header;
  };
  credentials.set(api, { authority: read("ca.crt"), header });
  install();
}

export function forgetAgent(api: string): void {
  credentials.delete(api);
  install();
}

function install(): void {
  const authorities = [...new Set([...credentials.values()].map(({ authority }) => authority))].join("");
  const identity = { authorities: () => authorities, authorize: async (url: string) => credentials.get(url)?.header() };
  useIdentity(credentials.size === 0 ? undefined : identity);
}
