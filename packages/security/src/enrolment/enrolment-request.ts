/**
 * Signs and verifies the request with which a new host enrols in a region. The host sends its join token, name and
 * address to a signer, which is a worker that issues certificates. It signs the request with its newly created private
 * key, to prove that it owns the key for which it wants a certificate.
 */
import { createHash, type KeyObject } from "node:crypto";
import { AppError, type NodeId } from "@patina/base";
import { z } from "zod";
import { canonicalHost, MACHINE_NAME } from "./host-names.ts";
import { verifyWithEmbeddedKey, signWithKey } from "./self-signed.ts";

const TYPE = "patina-enrol";

const claims = z.object({
  token: z.string(),
  name: z.string().regex(MACHINE_NAME),
  address: z.string().refine((address) => canonicalHost(address) === address),
});

export interface EnrolmentRequest extends z.infer<typeof claims> {
  readonly publicKey: KeyObject;
  readonly node: NodeId;
}

/**
 * Derives an enrolled host's node id from its public key. No host can therefore request another host's id, and signers
 * need not keep records of ids.
 */
export function nodeOfKey(publicKey: KeyObject): NodeId {
  const der = publicKey.export({ format: "der", type: "spki" });
  return createHash("sha256").update(der).digest("hex").slice(0, 32);
}

/** `key` is the host's private key as PEM. */
export async function signEnrolmentRequest(wanted: z.infer<typeof claims>, key: string): Promise<string> {
  return signWithKey(TYPE, wanted, key);
}

/** Verifies the request's signature and format, but not its join token. Throws `bad-request`. */
export async function readEnrolmentRequest(text: string): Promise<EnrolmentRequest> {
  const verified = await verifyWithEmbeddedKey(TYPE, claims, text);
  if (verified !== undefined)
    return { ...verified.claims, publicKey: verified.publicKey, node: nodeOfKey(verified.publicKey) };
  throw new AppError("bad-request", "the body is not a signed enrolment request with a name and an address", {
    hint: "Enrol with `patina join URL --token TOKEN`.",
  });
}
