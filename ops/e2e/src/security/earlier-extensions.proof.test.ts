/** Tokens and certificates of the release 84c443d can be extended and renewed after an upgrade. */
import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { expiryOf } from "@patina/security";
import { buildRelease, type Host, needsRelease, outputOf, runPatina } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { isAccepted, memberPair } from "../testing/listeners.ts";
import { upgradeAtOnce } from "../testing/upgrades.ts";
import { SOON } from "../testing/workers.ts";

const IAD = ["--region", "iad"];

const yearsLeft = (host: Host): number =>
  Math.round((expiryOf(new X509Certificate(memberPair(host).certificate)) - Date.now()) / (365 * 86_400_000));

test(
  "certificates of 84c443d are renewed for ten years, and its tokens can be extended unless it has revoked them",
  { ...needsRelease("84c443d"), timeout: 600_000 },
  async () => {
    const release = buildRelease("84c443d");
    const fleet = await startQuietFleet({ iad: 2 }, {}, { release, madeBy: release });
    onTestFinished(async () => fleet.stop());
    const earlier = async (...args: string[]): Promise<string> =>
      (await outputOf(runPatina([...args, ...IAD], fleet.env, release))).trim();
    const newToken = async (): Promise<string> => earlier("token", "create", "--right", "read");
    const [extended, expiring, revoked] = [await newToken(), await newToken(), await newToken()];
    await earlier("revoke", "token", revoked);
    expect(fleet.workers.map(yearsLeft)).toEqual([1, 1]);

    await upgradeAtOnce(fleet);
    await fleet.deliver(await outputOf(fleet.provision("renew", "--out", join(fleet.dir, "files"))));
    expect(fleet.workers.map(yearsLeft)).toEqual([10, 10]);
    const extend = async (token: string) => fleet.patina("token", "extend", token, "--expires", "365d", ...IAD);
    await outputOf(extend(extended));
    expect((await extend(revoked)).stderr).toContain("A revoked one cannot be extended");

    await fleet.untilEqual("iad", SOON.timeout);
    await fleet.skip({ hours: 100 * 24 });
    for (const host of fleet.workers) {
      const answers = async (): Promise<boolean[]> =>
        Promise.all([extended, expiring, revoked].map(async (token) => isAccepted(host, token)));
      await expect.poll(answers, SOON).toEqual([true, false, false]);
    }
  },
);
