/** Cuts the power of real file systems during and after the commands that write keys. `power-cut-data` does so for agents' data. */
import {
  appendFileSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FleetDir, memberPathsIn } from "@patina/provisioning";
import { readSecurity } from "@patina/security";
import { writeDurably } from "@patina/system";
import {
  buildRelease,
  type CommandResult,
  cutPower,
  type Fleet,
  type Host,
  killedAtRename,
  LAST_RELEASE,
  needsPowerCuts,
  needsRelease,
  outputOf,
  PATINA,
  PowerDisk,
  run,
  runPatina,
  startProgram,
  STRACE,
  until,
} from "@patina/testkit";
import { describe, expect, onTestFinished, test } from "vitest";
import { enrol, joinToken, keyFileOf } from "../testing/enrolling.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const KILLED = 137;
/** Node renames the files of its compile cache, which would count as steps. */
const NO_CACHE = { NODE_COMPILE_CACHE: undefined };

function diskAt(dir: string): PowerDisk {
  const disk = new PowerDisk(dir);
  onTestFinished(async () => disk.remove());
  return disk;
}

function newDisk(): PowerDisk {
  const dir = mkdtempSync(join(tmpdir(), "patina-power-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return diskAt(dir);
}

/** The mode and the content of every file below a directory, except a store's temporary files, which it removes later. */
function filesIn(dir: string): Record<string, string> {
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" });
  const files = names.filter((name) => !name.startsWith(".tmp/") && lstatSync(join(dir, name)).isFile());
  return Object.fromEntries(
    files.map((name) => [name, `${lstatSync(join(dir, name)).mode} ${readFileSync(join(dir, name), "utf8")}`]),
  );
}

/** Cuts the power as soon as the command has ended. */
async function expectLasting(
  what: string,
  command: Promise<CommandResult>,
  disks: readonly PowerDisk[],
): Promise<string> {
  const printed = await outputOf(command);
  const written = disks.map(({ dir }) => filesIn(dir));
  await cutPower(disks);
  expect(
    disks.map(({ dir }) => filesIn(dir)),
    what,
  ).toEqual(written);
  return printed;
}

/**
 * Cuts the power before the first rename of `attempt`, then from the same files before its second one, and so on, until it returns
 * that it has finished. `check` sees the disk after each cut.
 */
async function cutAtEachRename(
  disk: PowerDisk,
  dir: string,
  attempt: (nth: number) => Promise<boolean>,
  check: (nth: number) => Promise<void>,
): Promise<void> {
  const saved = mkdtempSync(join(tmpdir(), "patina-power-"));
  onTestFinished(() => rmSync(saved, { recursive: true }));
  cpSync(dir, saved, { recursive: true });
  for (let nth = 1, isFinished = false; !isFinished; nth++) {
    for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true });
    cpSync(saved, dir, { recursive: true });
    disk.sync();
    isFinished = await attempt(nth);
    await cutPower([disk]);
    await check(nth);
  }
}

function patinaUntilRename(args: readonly string[], env: Host["env"] = {}): (nth: number) => Promise<boolean> {
  return async (nth) => {
    const [program, ...rest] = killedAtRename([process.execPath, PATINA, ...args], nth);
    const { status, stderr } = await startProgram(program, rest, { ...env, ...NO_CACHE }).ended;
    expect([0, KILLED], stderr).toContain(status);
    return status === 0;
  };
}

const joining = (host: Host): string[] => ["--etc", host.etc, "--data", host.disk, "--no-start"];

/** Reads the keys as a starting agent does, and throws if they do not match. */
async function certificateIn(dir: string): Promise<string> {
  return (await readSecurity(memberPathsIn(dir), "iad", "regional")).credentials.certificate;
}

async function loneWorker(): Promise<Fleet> {
  const fleet = await startQuietFleet({ iad: 1 });
  onTestFinished(async () => fleet.stop());
  return fleet;
}

function diskOf(host: Host, dir: string): PowerDisk {
  const disk = diskAt(dir);
  onTestFinished(async () => host.kill());
  return disk;
}

describe("a power cut", { ...needsPowerCuts(STRACE), timeout: 900_000 }, () => {
  test("loses an unsynced file, and keeps a synced one", async () => {
    const disk = newDisk();
    writeDurably(join(disk.dir, "synced"), "kept");
    writeFileSync(join(disk.dir, "unsynced"), "lost");
    await cutPower([disk]);
    expect(readdirSync(disk.dir)).toEqual(["synced"]);
    expect(readFileSync(join(disk.dir, "synced"), "utf8")).toBe("kept");
  });

  test("is refused if the directory is on another file system than the disk's image", () => {
    const [disk, other] = [newDisk(), newDisk()];
    const covers = [
      [["--bind", other.dir], "ext4.img, not on"],
      [["-t", "tmpfs", "none"], "is on no loop device"],
    ] as const;
    for (const [cover, refusal] of covers) {
      run("mount", [...cover, disk.dir]);
      try {
        expect(() => disk.shutDown()).toThrow(refusal);
        writeDurably(join(disk.dir, "still-works"), "");
      } finally {
        run("umount", [disk.dir]);
      }
    }
  });

  test("after a command loses none of its files", async () => {
    // A sync commits the renames of its whole file system, so each place has a disk of its own.
    const disks = [newDisk(), newDisk(), newDisk(), newDisk()] as const;
    const [operator, store, out, host] = disks;
    const [fleet, file, url] = [join(operator.dir, "fleet"), join(out.dir, "a.machine"), `file://${store.dir}`];
    const places = ["--etc", join(host.dir, "etc"), "--data", join(host.dir, "data"), "--no-start"];
    const commands = [
      ["fleet", "init", "--region", "iad", "--checkpoints", url, "--encrypt"],
      ["fleet", "add", "g", "--global", "--address", "127.0.0.2", "--out", join(out.dir, "g.machine")],
      ["fleet", "add", "a", "--region", "iad", "--address", "127.0.0.1", "--out", file],
      ["join", file, ...places],
      ["fleet", "renew", "--out", out.dir],
      ["join", join(out.dir, "iad/a.machine"), ...places],
      ["checkpoint", "keygen", join(out.dir, "new/key.json"), "--encrypt"],
      ["checkpoint", "rotate-key", url, "--key-file", join(out.dir, "new/key.json")],
    ];
    for (const args of commands)
      await expectLasting(args.join(" "), runPatina(args, { PATINA_FLEET_DIR: fleet }), disks);
    expect(readFileSync(join(host.dir, "etc/iad.toml"), "utf8")).toContain("key_file");
  });

  test("during `fleet init --encrypt` leaves no fleet, or one with its keys, and a second run completes it", async () => {
    const disk = newDisk();
    const fleet = new FleetDir(join(disk.dir, "fleet"));
    const init = [
      "fleet",
      "init",
      "--region",
      "iad",
      "--dir",
      fleet.dir,
      "--checkpoints",
      `file://${disk.dir}/store`,
      "--encrypt",
    ];
    await cutAtEachRename(disk, disk.dir, patinaUntilRename(init), async (nth) => {
      if (fleet.isNew) await outputOf(runPatina(init));
      for (const cluster of ["global", "iad"]) {
        expect(fleet.storeOf(cluster).key?.mode, `rename ${nth}`).toBe("encrypted");
        await fleet.openCa(cluster);
        expect(existsSync(join(fleet.operator, `${cluster}.crt`)), `rename ${nth}`).toBe(true);
      }
    });
  });

  test(
    "during the `join` of a renewal leaves a matching certificate and key, also for the last release",
    needsRelease(LAST_RELEASE),
    async () => {
      const fleet = await loneWorker();
      const host = fleet.host("iad-1");
      await host.stop();
      appendFileSync(host.config, "# `join` keeps an edited file, and so the kit's ports.\n");
      const disk = diskOf(host, host.etc);
      await outputOf(fleet.provision("renew", "--region", "iad", "--out", join(fleet.dir, "renewed")));
      const renewal = patinaUntilRename(["join", join(fleet.dir, "renewed/iad/iad-1.machine"), ...joining(host)]);
      const last = buildRelease(LAST_RELEASE);
      const seen = new Set<string>();
      let startsWithLinks = 0;
      await cutAtEachRename(disk, host.etc, renewal, async () => {
        seen.add(await certificateIn(host.tlsDir));
        if (!lstatSync(join(host.tlsDir, "member.key")).isSymbolicLink()) return;
        startsWithLinks++;
        await host.downgrade(last);
        await host.upgrade();
        await host.stop();
      });
      expect([seen.size, startsWithLinks > 0, host.failures]).toEqual([2, true, []]);
    },
  );

  test("after an enrolment, and during its renewals, leaves keys with which the agent starts", async () => {
    const fleet = await loneWorker();
    const signer = fleet.host("iad-1");
    await fleet.addSigner(signer);
    const host = fleet.blankHost("iad");
    const [disk, tls] = [diskOf(host, host.disk), join(host.disk, "iad/tls")];
    await expectLasting("join --token", enrol(host, signer, (await joinToken(fleet)).token), [disk]);
    const key = keyFileOf(host, "member.key");
    // A rotation's second round gives the host a certificate of another authority, and another keyring.
    const rotate = async (): Promise<void> => {
      await fleet.deliver(
        await outputOf(
          fleet.provision("rotate", "--region", "iad", "--yes", "--force", "--out", join(fleet.dir, "round")),
        ),
      );
      await signer.restart();
    };
    const keyring = (): string => keyFileOf(host, "keyring.json");
    let before = keyring();
    await rotate();
    await host.start();
    await until("it has the first round", () => keyring() !== before);
    await host.stop();
    await rotate();
    before = keyring();

    const byAgent = async (nth: number): Promise<boolean> => {
      const [program, ...args] = killedAtRename(host.command, nth);
      const agent = startProgram(program, args, { ...host.env, ...NO_CACHE });
      let hasEnded = false;
      void agent.ended.then(() => (hasEnded = true));
      await until("it is killed, or has renewed its keys", () => hasEnded || keyring() !== before, 60_000);
      await agent.stop();
      expect((await agent.ended).status, agent.output()).toBe(KILLED);
      return keyring() !== before;
    };
    const { token } = await joinToken(fleet);
    const flags = ["--token", token, "--name", host.name, "--address", host.address];
    const byJoin = patinaUntilRename(["join", signer.api, ...flags, ...joining(host)], host.env);
    const unrenewed = join(fleet.dir, "unrenewed");
    cpSync(tls, unrenewed, { recursive: true });
    for (const renewal of [byAgent, byJoin]) {
      cpSync(unrenewed, tls, { recursive: true });
      const seen = new Set<string>();
      await cutAtEachRename(disk, tls, renewal, async () => void seen.add(await certificateIn(tls)));
      expect(seen.size).toBeGreaterThan(1);
    }
    await host.start();
    expect(keyFileOf(host, "member.key")).toBe(key);
  });
});
