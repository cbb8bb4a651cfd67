/** Extended and kept tokens beside an agent of the release 84c443d, and the one step that ends such a fleet's yearly renewal. */
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { expiryOf } from "@patina/security";
import { buildRelease, hasRelease, type Host, outputOf, runPatina, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { isAccepted, memberPair, newToken } from "../testing/listeners.js";

const IAD = ["--region", "iad"];
const WITHIN_MS = 60_000;

test.skipIf(!hasRelease("84c443d"))(
  "an extension revives no token that an agent of 84c443d has revoked, and that agent accepts a kept one",
  async () => {
    const release = buildRelease("84c443d");
    const fleet = await startQuietFleet({ iad: 0 }, {}, { madeBy: release });
    onTestFinished(async () => fleet.stop());
    const [today, earlier] = [await fleet.add("iad", { release }), await fleet.add("iad", { release })];
    await today.upgrade();
    const yearsLeft = (host: Host): number =>
      Math.round((expiryOf(new X509Certificate(memberPair(host).certificate)) - Date.now()) / (365 * 86_400_000));
    expect(yearsLeft(earlier)).toBe(1);
    await fleet.deliver(await outputOf(fleet.provision("renew", "--out", join(fleet.dir, "files"))));
    expect([yearsLeft(today), yearsLeft(earlier)]).toEqual([10, 10]);

    const [extended, revoked] = [
      await newToken(fleet, "iad", "--right", "read"),
      await newToken(fleet, "iad", "--right", "read"),
    ];
    const { stderr } = await fleet.patina("token", "extend", extended, "--expires", "365d", ...IAD);
    expect(stderr).toContain(`until they are upgraded: ${earlier.name}`);
    const earlierFirst = join(fleet.dir, "earlier-first.json");
    const agents = [earlier, today].map(({ name, api }) => ({ name, api }));
    writeFileSync(earlierFirst, JSON.stringify({ regions: { iad: agents }, global: [] }));
    expect(await outputOf(fleet.patina("events", "--fleet", earlierFirst))).toContain("extend token:");
    const path = { id: revoked.slice(7, 23) };
    await fleet.cutOff([earlier]);
    await earlier.client.call(API.revokeToken, { path });
    await today.client.call(API.extendToken, { path, body: { expires_in_seconds: 365 * 86_400 } });
    await fleet.heal();

    const out = join(fleet.dir, "alice");
    await outputOf(
      fleet.patina(
        "tls",
        "client",
        "--ca",
        fleet.authority("iad"),
        "--name",
        "alice",
        "--right",
        "operate",
        "--out",
        out,
      ),
    );
    const making = runPatina(["token", "create", "--right", "write", "--expires", "365d", ...IAD], {
      ...fleet.env,
      PATINA_IDENTITY: out,
    });
    const kept = (await outputOf(making)).trim();
    await fleet.untilEqual("iad", WITHIN_MS);
    await outputOf(fleet.patina("revoke", "certificate", join(out, "iad.crt"), "--keep-issued", ...IAD));
    await fleet.untilEqual("iad", WITHIN_MS);
    expect((await earlier.client.call(API.listRevocations)).revocations).toHaveLength(1);
    expect((await earlier.client.call(API.listTokens)).tokens).toHaveLength(2);

    const untilAnswers = async (host: Host, wanted: string): Promise<unknown> => {
      const answers = async (): Promise<boolean[]> =>
        Promise.all([extended, revoked, kept].map(async (it) => isAccepted(host, it)));
      return until(`${host.name} answers ${wanted}`, async () => (await answers()).join() === wanted, WITHIN_MS);
    };
    for (const host of [today, earlier]) await untilAnswers(host, "true,false,true");
    await fleet.skip({ hours: 100 * 24 });
    await untilAnswers(today, "true,false,true");
    await untilAnswers(earlier, "false,false,true");
    await earlier.upgrade();
    await untilAnswers(earlier, "true,false,true");
  },
  600_000,
);
