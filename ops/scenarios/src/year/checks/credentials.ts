/** Tries every revoked credential at every host of its cluster, all year. */
import { readFileSync } from "node:fs";
import { PatinaClient } from "@patina/api/client";
import { signIdentity } from "@patina/security";
import { monotonicMs } from "@patina/system";
import { type Fleet, type Host, succeeds, until } from "@patina/testkit";
import { DELAYS_MS, WITHIN_MS } from "../delays.ts";
import { Repeating } from "../repeating.ts";
import type { Verdicts } from "./verdicts.ts";

const TRY_EVERY_MS = 2000;
const ANSWER_WITHIN_MS = 2000;

export interface Credential {
  readonly name: string;
  readonly cluster: string;
  /** The `authorization` header for a host. */
  readonly header: (host: Host) => Promise<string>;
}

export class Credentials {
  /** How often an agent was asked with a revoked credential. */
  tries = 0;
  readonly #fleet: Fleet;
  readonly #verdicts: Verdicts;
  /** With the time of each revocation. */
  readonly #revoked = new Map<Credential, number>();
  readonly #trying: Repeating;

  constructor(fleet: Fleet, verdicts: Verdicts) {
    this.#fleet = fleet;
    this.#verdicts = verdicts;
    this.#trying = new Repeating(TRY_EVERY_MS, async () => this.#tryAll());
  }

  token(name: string, cluster: string, token: string): Credential {
    return { name, cluster, header: async () => `Bearer ${token}` };
  }

  /** `stem` is the path of the certificate and its key, without their endings. */
  certificate(name: string, cluster: string, stem: string): Credential {
    const pair = { certificate: readFileSync(`${stem}.crt`, "utf8"), key: readFileSync(`${stem}.key`, "utf8") };
    return { name, cluster, header: async ({ address }) => signIdentity(pair, address, this.#fleet.nowMs()) };
  }

  /** A refusal proves nothing about a credential that never worked. */
  async untilAccepted(credential: Credential): Promise<void> {
    const isAcceptedAnywhere = async (): Promise<boolean> => {
      const asking = this.#fleet.hosts(credential.cluster).map(async (host) => isAccepted(credential, host));
      return (await Promise.all(asking)).includes(true);
    };
    await until(`an agent accepts ${credential.name}`, isAcceptedAnywhere, WITHIN_MS);
  }

  expectRefused(credential: Credential): void {
    this.#revoked.set(credential, monotonicMs());
  }

  /** All disks of the cluster are lost, and no checkpoint may have the revocations since this time. */
  mayLose(cluster: string, sinceMs: number): void {
    for (const [credential, revokedMs] of this.#revoked)
      if (credential.cluster === cluster && revokedMs >= sinceMs) this.#revoked.delete(credential);
  }

  async stop(): Promise<void> {
    await this.#trying.stop();
  }

  async #tryAll(): Promise<void> {
    const askedMs = monotonicMs();
    const due = [...this.#revoked].filter(([, revokedMs]) => askedMs > revokedMs + DELAYS_MS.change);
    const trying = due.flatMap(([credential, revokedMs]) =>
      this.#fleet.hosts(credential.cluster).map(async (host) => {
        const question = `the revoked ${credential.name} at ${host.name}`;
        const isIn = (await isAccepted(credential, host)) && this.#revoked.has(credential);
        this.tries++;
        this.#verdicts.note(question, isIn, askedMs);
        const allowances = this.#verdicts.allowancesAt(askedMs);
        if (isIn && !allowances.some(({ revocations }) => revocations?.(host, revokedMs) === true))
          this.#verdicts.fail("credentials", `${question} is accepted`);
      }),
    );
    await Promise.all(trying);
  }
}

async function isAccepted({ header }: Credential, host: Host): Promise<boolean> {
  const client = new PatinaClient(host.api, { timeoutMs: ANSWER_WITHIN_MS, sign: async () => header(host) });
  return succeeds(client.request("/v1/members"));
}
