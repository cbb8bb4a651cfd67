/** Machine files, tokens and certificates of the release b5eda3d keep working, and can be revoked after an upgrade. */
import { join } from "node:path";
import { buildRelease, type Host, needsRelease, outputOf, runPatina, succeeds, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { clientPair, clientWith, headerFor, isAccepted } from "../testing/listeners.ts";
import { upgradeAtOnce } from "../testing/upgrades.ts";

test(
  "credentials of b5eda3d last through an upgrade, and can then be revoked",
  { ...needsRelease("b5eda3d"), timeout: 600_000 },
  async () => {
    const release = buildRelease("b5eda3d");
    const fleet = await startQuietFleet({ iad: 0 }, {}, { madeBy: release });
    onTestFinished(async () => fleet.stop());
    const [first, second] = [await fleet.add("iad", { release }), await fleet.add("iad", { release })];
    const earlier = async (...args: string[]): Promise<string> =>
      (await outputOf(runPatina(args, fleet.env, release))).trim();
    const credentialsOf = async (name: string) => {
      const dir = join(fleet.dir, name);
      await earlier("tls", "client", "--ca", fleet.authority("iad"), "--name", name, "--right", "read", "--out", dir);
      const token = await earlier("token", "create", "--region", "iad", "--right", "operate");
      const areAccepted = async (host: Host): Promise<string> => {
        const signing = clientWith(host, async () => headerFor(fleet, clientPair(dir, "iad"), host));
        return [await isAccepted(host, token), await succeeds(signing.request("/v1/members"))].join();
      };
      const untilAccepted = async (host: Host, byToken: boolean, byCertificate: boolean): Promise<unknown> =>
        until(
          `${host.name} judges ${name}`,
          async () => (await areAccepted(host)) === `${byToken},${byCertificate}`,
          60_000,
        );
      return { token, certificate: join(dir, "iad.crt"), areAccepted, untilAccepted };
    };
    const [kept, lost] = [await credentialsOf("kept"), await credentialsOf("lost")];
    await lost.untilAccepted(second, true, true);

    await upgradeAtOnce(fleet);
    await lost.untilAccepted(first, true, true);
    await outputOf(fleet.patina("revoke", "token", lost.token, "--region", "iad"));
    await outputOf(fleet.patina("revoke", "certificate", lost.certificate, "--region", "iad"));
    await lost.untilAccepted(first, false, false);
    await lost.untilAccepted(second, false, false);
    for (const host of [first, second]) expect(await kept.areAccepted(host)).toBe("true,true");
  },
);
