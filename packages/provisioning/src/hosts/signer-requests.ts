/**
 * Sends a new host's application to the signers, the workers that issue certificates in exchange for a join token.
 * `askSigners` tries each signer once, and `enrol` repeats such rounds. A signer's error decides what happens next:
 *
 *   the signer is down or misconfigured        the next signer is tried
 *   a member still has the name or address     the round ends, but a later one may succeed
 *   anything else, such as a rejected token    the error is thrown
 */
import { type ErrorCode, type AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { callSigner } from "@patina/daemon";
import { canonicalHost, signEnrolmentRequest } from "@patina/security";
import { z } from "zod";
import type { Applicant } from "./applicant.ts";
import { composeNamesSchema } from "./fleet-choices.ts";
import { planSchema } from "./fleet-plan.ts";

/** Errors that may go away after a while. */
export const TRANSIENT_CODES: ReadonlySet<ErrorCode> = new Set(["agent-unreachable", "not-ready", "too-many"]);
/** Errors after which it is worth trying another signer. */
export const SIGNER_SPECIFIC_CODES: ReadonlySet<ErrorCode> = new Set([
  ...TRANSIENT_CODES,
  "signer-untrusted",
  "switched-off",
  "config-invalid",
]);

/** The schema of a signer's response: the same certificate and keys as in a renewal, and the fleet's settings. */
const enrolledDocument = () =>
  API.renew.answer().extend({
    fleet: planSchema.extend({ checkpoint_key: z.string().optional(), compose_names: composeNamesSchema.optional() }),
  });

export type Accepted = z.infer<ReturnType<typeof enrolledDocument>> & { readonly address: string };

type RoundResult = { readonly accepted: Accepted } | { readonly errors: readonly AppError[] };

export async function askSigners(urls: readonly string[], token: string, applicant: Applicant): Promise<RoundResult> {
  const errors: AppError[] = [];
  for (const url of urls) {
    try {
      return { accepted: await ask(url, token, applicant) };
    } catch (thrown) {
      const error = asAppError(thrown);
      if (!SIGNER_SPECIFIC_CODES.has(error.code) && !isNameOrAddressTaken(error)) throw error;
      errors.push(error);
      // Do not try another signer, which could accept only if it had lost contact with that member.
      if (isNameOrAddressTaken(error)) break;
    }
  }
  return { errors };
}

/** Applies to one signer. The body is built after connecting, because the default address is the connection's own. */
async function ask(
  url: string,
  tokenText: string,
  { token, key, name, address: wanted }: Applicant,
): Promise<Accepted> {
  let address = "";
  const answer = await callSigner({
    url,
    path: API.enrol.path,
    region: token.region,
    authorityKeys: [token.authorityKey],
    isRevoked: () => false, // A host that is enrolling has no data yet.
    body: async (localAddress) => {
      address = wanted ?? canonicalHost(localAddress) ?? localAddress;
      return signEnrolmentRequest({ token: tokenText, name, address }, key);
    },
  });
  return { ...enrolledDocument().parse(answer), address };
}

/**
 * Whether waiting may help. That includes a clock that is behind, because a host that has just booted may not have set
 * it yet.
 */
export function isTransient(error: AppError): boolean {
  return TRANSIENT_CODES.has(error.code) || isNameOrAddressTaken(error) || error.details?.["clock"] === "behind";
}

/** A name or an address becomes free when the member that has it stops, or the region notices its death. */
export function isNameOrAddressTaken({ code, details }: AppError): boolean {
  return (code === "address-refused" || code === "name-taken") && details?.["member"] !== undefined;
}
