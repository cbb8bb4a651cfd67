/**
 * Reports a new join token to a region's signers, the workers at which hosts enrol. `patina fleet token` creates the
 * token offline, so the region would otherwise learn of it only on first use. Once the token is recorded, the region
 * can list it and warn before it expires.
 */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { useCaller } from "@patina/operator";
import type { FleetDir } from "@patina/provisioning";
import { nodeOfKey, readJoinToken } from "@patina/security";
import { note } from "../output.js";

const TIMEOUT_MS = 3000;

/** A failure only prints a note, because the token is valid even if it is not recorded. */
export async function announceJoinToken(dir: FleetDir, token: string, signers: readonly string[]): Promise<void> {
  const { id, expiresMs, networks, authorityKey } = await readJoinToken(token);
  const body = { id, expires_ms: expiresMs, networks, authority: nodeOfKey(authorityKey) };
  try {
    useCaller(dir.agents(), process.env);
    await Promise.any(
      signers.map(async (api) => new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.recordJoinToken, { body })),
    );
  } catch {
    note(
      "No signer has recorded the token, so it appears in token lists and expiry warnings only after its first use.",
    );
  }
}
