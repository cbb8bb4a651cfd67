/** Tells a region of a new join token, so that it lists the token and warns of its end before any host has used it. */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { useCaller } from "@patina/operator";
import type { FleetDir } from "@patina/provisioning";
import { nodeOfKey, readJoinToken } from "@patina/security";
import { note } from "../output.js";

const TIMEOUT_MS = 3000;

/** The token is valid without this, so a failure is only noted. */
export async function announceJoinToken(dir: FleetDir, token: string, signers: readonly string[]): Promise<void> {
  const { id, expiresMs, networks, authorityKey } = await readJoinToken(token);
  const body = { id, expires_ms: expiresMs, networks, authority: nodeOfKey(authorityKey) };
  try {
    useCaller(dir.agents(), process.env);
    await Promise.any(
      signers.map(async (api) => new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.recordJoinToken, { body })),
    );
  } catch {
    note("No signer has recorded it, so it appears in token lists and expiry warnings only after its first use.");
  }
}
