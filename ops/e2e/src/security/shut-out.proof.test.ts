/** What members refuse, a restore refuses: the later writes of a host that was revoked or rotated out, and another fleet's database. */
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { Fleet, type Host, outputOf, until } from "@patina/testkit";
import { expect, test } from "vitest";
import { enrol, joinToken } from "../testing/enrolling.ts";
import { checkpointAt, expectFinding, salvageAt } from "../testing/restores.ts";
import { machineIds, SOON } from "../testing/workers.ts";

async function writeAt({ socket, name }: Host, id: string): Promise<void> {
  const sql = "INSERT INTO machines (id, app, state, worker) VALUES (?, 'web', 'started', ?)";
  await new PatinaClient(`unix:${socket}`, { timeoutMs: SOON.timeout }).transact([[sql, [id, name]]]);
}

function nodeOf({ nodeDir }: Host): string {
  return (JSON.parse(readFileSync(join(nodeDir, "node.json"), "utf8")) as { nodeId: string }).nodeId;
}

/** The operator cannot ask a host that was rotated out. The first checkpoint may have begun before this call. */
async function untilStoredBy(host: Host): Promise<void> {
  const taken = (): number => host.log().split("checkpoint taken").length;
  for (const id of ["late", "later"]) {
    const before = taken();
    await writeAt(host, id);
    await until(`${host.name} takes a checkpoint`, () => taken() > before, SOON.timeout);
  }
}

async function rotate(fleet: Fleet): Promise<void> {
  for (let round = 1; round <= 3; round++) {
    const hasBegun = async (): Promise<boolean> => {
      const { status, stdout } = await fleet.provision(
        "rotate",
        "--region",
        "iad",
        "--out",
        join(fleet.dir, "machines"),
      );
      if (status === 0) await fleet.deliver(stdout);
      return status === 0;
    };
    await until(`round ${round} begins`, hasBegun, SOON.timeout);
  }
}

test("a restore keeps what a revoked host had stored before, and puts its later writes aside", async () => {
  await Fleet.with({ hosts: { iad: 2 }, machines: 0 }, async (fleet) => {
    const [member, lost] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await fleet.cutOff([lost]);
    await writeAt(lost, "early");
    await checkpointAt(lost);
    await lost.kill();
    await member.client.request("/v1/revocations", { method: "POST", body: { id: `host:iad/${nodeOf(lost)}` } });
    await checkpointAt(member);
    lost.launch();
    await expectFinding(lost, "it was revoked");
    await writeAt(lost, "late");
    await checkpointAt(lost);
    await lost.kill();

    for (const byOperator of [false, true]) {
      if (byOperator)
        await outputOf(fleet.patina("region", "restore", "--region", "iad", "--from", "latest", "--replace"));
      else await member.loseDisk().then(async () => member.start());
      expect(await machineIds(member)).toEqual(["early"]);
      expect(salvageAt(member)).toContain('"late"');
      await expectFinding(member, "rows that the cluster may be missing were saved");
    }
  });
});

test("an enrolled host that has missed a rotation says so, and its writes count again only with new files", async () => {
  await Fleet.with({ hosts: { global: 1, iad: 1 }, machines: 0 }, async (fleet) => {
    const signer = fleet.host("iad-1");
    await fleet.addSigner(signer);
    const absent = fleet.blankHost("iad");
    await outputOf(enrol(absent, signer, (await joinToken(fleet)).token));
    await absent.start();
    await writeAt(absent, "early");
    await fleet.untilEqual("iad");
    await checkpointAt(absent);
    await absent.stop();
    await rotate(fleet);
    await signer.restart();
    absent.launch();
    await expectFinding(absent, "its CA was replaced");
    await expect.poll(async () => (await fetch(`${absent.plainApi}/readyz`)).status, SOON).toBe(503);
    await untilStoredBy(absent);
    await absent.stop();

    await signer.loseDisk();
    await signer.start();
    expect(await machineIds(signer)).toEqual(["early"]);
    expect(salvageAt(signer)).toContain('"late"');

    await issueFor(fleet, absent, join(absent.disk, "iad", "tls"));
    await absent.start();
    await expect.poll(async () => machineIds(signer), SOON).toEqual(["early", "late", "later"]);
  });
});

/** Gives a host a certificate of this fleet for the node of its data directory. */
async function issueFor(fleet: Fleet, { nodeDir, address }: Host, tlsDir: string): Promise<void> {
  const out = join(fleet.dir, "issued");
  await outputOf(
    fleet.patina(
      "tls",
      "issue",
      "--ca",
      fleet.authority("iad"),
      "--host",
      address,
      "--node-dir",
      nodeDir,
      "--out",
      out,
    ),
  );
  cpSync(out, tlsDir, { recursive: true });
}

test("another fleet's database is refused without its node.json, and with a certificate for it", async () => {
  const options = { hosts: { iad: 1 }, machines: 0, restarts: false };
  await Fleet.with(options, async (production) => {
    const host = await production.install("iad");
    const stranger = join(production.dir, "stranger");
    await Fleet.with({ ...options, machines: 1 }, async (staging) => {
      await staging.host("iad-1").stop();
      cpSync(staging.host("iad-1").nodeDir, stranger, { recursive: true });
    });
    for (const hasCertificate of [false, true]) {
      cpSync(stranger, host.nodeDir, { recursive: true });
      if (hasCertificate) await issueFor(production, host, host.tlsDir);
      else rmSync(join(host.nodeDir, "node.json"));
      await expect(host.start()).rejects.toThrow("belongs to another fleet");
    }
    host.emptyDisk();
    await host.start();
    expect(await machineIds(host)).toEqual([]);
  });
});
