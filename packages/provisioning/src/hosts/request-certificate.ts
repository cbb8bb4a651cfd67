/**
 * Requests a joining host's certificate from the signers (the workers that issue certificates). Until the time is up,
 * it retries if the host's name or address is taken. A host without a valid certificate also retries after other
 * temporary errors. The pauses grow and are randomised, so that hosts do not all hit a restarted signer at once.
 */
import { setTimeout as delay } from "node:timers/promises";
import { asAppError, type ErrorCode, Rng } from "@patina/base";
import { newSeed, systemNow } from "@patina/system";
import type { Applicant, Enrolment } from "./applicant.ts";
import { type Accepted, askSigners, isNameOrAddressTaken, isTransient } from "./signer-requests.ts";

const RETRY_FIRST_MS = 1000;
const RETRY_MAX_MS = 30_000;

export async function requestCertificate(
  { urls, token, waitMs, tell }: Enrolment,
  applicant: Applicant,
  { hasValidCertificate }: { readonly hasValidCertificate: boolean },
): Promise<Accepted> {
  const rng = new Rng(newSeed());
  const endMs = systemNow().monotonicMs + waitMs;
  let reportedCode: ErrorCode | undefined;
  for (let pauseMs = RETRY_FIRST_MS; ; pauseMs = Math.min(RETRY_MAX_MS, pauseMs * 2)) {
    const round = await askSigners(urls, token, applicant);
    if ("accepted" in round) return round.accepted;
    const { errors } = round;
    // A conflict is always worth waiting out, because the name or address becomes free when its holder stops.
    const conflict = errors.find(isNameOrAddressTaken);
    const transient = conflict ?? errors.find(isTransient);
    if (transient === undefined) throw asAppError(errors[0]);
    // A host with a valid certificate can start without a signer, so it does not wait out an outage of the signers.
    if (hasValidCertificate && conflict === undefined) throw transient;
    const leftMs = endMs - systemNow().monotonicMs;
    if (leftMs <= 0) throw transient;

    if (transient.code !== reportedCode)
      tell(`${transient.message}. Trying again for ${Math.ceil(leftMs / 1000)} s. ${transient.hint ?? ""}`.trimEnd());
    reportedCode = transient.code;
    const jitteredMs = pauseMs * (0.5 + rng.float() / 2); // From 50% to 100% of the pause.
    await delay(Math.min(leftMs, jitteredMs));
  }
}
