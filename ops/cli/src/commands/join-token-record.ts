/**
 * A new host can join a region by presenting a join token to a "signer", an agent that issues certificates. `patina
 * fleet token` creates such a token offline, so the region would learn of it only on first use. This file tells the
 * signers right away, so that the region can list the token and warn before it expires.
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
  // `nodeOfKey` hashes a public key, here to identify the token's CA.
  const body = { id, expires_ms: expiresMs, networks, authority: nodeOfKey(authorityKey) };
  try {
    useCaller(dir.agents(), process.env); // Loads the operator's credentials.
    await Promise.any(
      signers.map(async (api) => new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.recordJoinToken, { body })),
    );
  } catch {
    note(
      "No signer has recorded the token, so it appears in token lists and expiry warnings only after its first use.",
    );
  }
}
