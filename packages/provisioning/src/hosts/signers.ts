/**
 * Prepares a region for enrolment, in which hosts join without an individual join bundle. A new host presents a join
 * token to a signer, which is a worker that issues certificates from a separate signers' CA. This file is the
 * operator's side: it creates that CA and the join tokens from the fleet directory.
 */
import { X509Certificate } from "node:crypto";
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { isNetwork } from "@patina/endpoints";
import { expiryOf, signJoinToken } from "@patina/security";
import { newBytes, systemNow } from "@patina/system";
import { createSignersAuthority, signersAuthorityIn } from "../tls/authority-dir.ts";
import type { FleetDir } from "./fleet-dir.ts";
import { type FleetHost, apiOf } from "./fleet-plan.ts";
import { hostsInRound, nextRotationRound } from "./rotation.ts";

/** The maximum number of networks in a token. It keeps an enrolment request within the signer's size limit. */
const NETWORKS_MAX = 32;

/**
 * Prepares the directory for a new signer, and returns the hosts that need new join bundles. For a region's first
 * signer, these are all hosts that must trust the signers' CA. Later it is only the other signers, which tell enrolled
 * hosts about the new one.
 */
export async function prepareSigner(fleet: FleetDir, region: string): Promise<FleetHost[]> {
  assertReady(fleet, region);
  const dir = fleet.authorityDir(region);
  if ((await signersAuthorityIn(dir)) === undefined) await createSignersAuthority(dir);
  // The operator must also trust the signers' CA, because commands call enrolled hosts.
  await fleet.renewOperatorCertificate(region);
  const signers = signersOf(fleet, region);
  return signers.length > 0 ? signers : hostsInRound("trust", region, fleet.read().machines);
}

export interface NewJoinToken {
  readonly id: string;
  readonly token: string;
  /** When the token expires, in Unix milliseconds. This is never later than the CA's expiry. */
  readonly expiresMs: number;
  /** The URLs of the region's signers. */
  readonly signers: readonly string[];
}

/** Creates a join token by signing it with the region's CA. No agent has to be running. */
export async function createJoinToken(
  fleet: FleetDir,
  region: string,
  { forMs, networks }: { readonly forMs: number; readonly networks: readonly string[] },
): Promise<NewJoinToken> {
  const signers = signersOf(fleet, region).map(apiOf);
  assertReady(fleet, region);
  const wrong = networks.find((network) => !isNetwork(network));
  if (wrong !== undefined)
    throw new AppError("bad-request", `--network ${wrong}: is not a network in CIDR notation`, {
      hint: "Write it as 10.1.0.0/16.",
    });
  if (networks.length > NETWORKS_MAX)
    throw new AppError("bad-request", `a token has at most ${NETWORKS_MAX} networks`, { hint: "Make several tokens." });
  if (forMs <= 0) throw new AppError("bad-request", "--expires: must be more than 0", { hint: "Write it as 90d." });
  if (signers.length === 0) {
    throw new AppError("bad-request", `${region} has no signer, so no host could use a token`, {
      hint: `Add one: patina fleet add NAME --region ${region} --address HOST --signer`,
    });
  }
  const { authority } = await fleet.openCa(region);
  const id = Buffer.from(newBytes(8)).toString("hex");
  const expiresMs = Math.min(
    Math.floor(systemNow().wallMs + forMs),
    expiryOf(new X509Certificate(authority.certificate)),
  );
  return { id, expiresMs, signers, token: await signJoinToken(authority, { id, expiresMs, networks: [...networks] }) };
}

function signersOf(fleet: FleetDir, region: string): FleetHost[] {
  return fleet.read(region).machines.filter(({ cluster, signer }) => cluster === region && signer === true);
}

/** Throws for the global tier, and between the first two rounds of a CA rotation, when the new CA is not yet in use. */
function assertReady(fleet: FleetDir, region: string): void {
  if (region === GLOBAL_CLUSTER) {
    throw new AppError("bad-request", "only workers enrol, so the global tier has neither signers nor join tokens", {
      hint: "Add its hosts with `patina fleet add NAME --global --address HOST`.",
    });
  }
  if (nextRotationRound(fleet, region) !== "use") return;
  throw new AppError("not-ready", `the hosts of ${region} do not use its new CA yet`, {
    hint: `Run the second round of \`patina fleet rotate --region ${region}\` first.`,
  });
}
