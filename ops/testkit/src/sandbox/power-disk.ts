/**
 * A real ext4 file system whose power can be cut. The kernel then drops everything that was not synced. It does not imitate a disk that
 * tears or reorders writes.
 */
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert, must } from "@patina/base";
import { needs, skipBecause, type SkipOptions } from "@patina/base/testing";
import type { Service } from "../processes/service.ts";
import { until } from "../until.ts";
import { run } from "./command.ts";
import { isInSandbox, SANDBOX_PROGRAMS, whyNoSandbox } from "./sandbox.ts";

/** The image is a sparse file, so it takes only the space that is used. */
const SIZE = "512M";
/** Without these, ext4 commits its journal every five seconds and flushes a file that replaces another, which would hide a missing sync. */
const MOUNT_OPTIONS = "loop,commit=600,noauto_da_alloc";
/** `FS_IOC_SHUTDOWN` on standard input, with the flag "do not flush the log". Node has no `ioctl`. */
const SHUT_DOWN = 'my $flags = pack("L", 2); ioctl(STDIN, 0x8004587D, $flags) or die "$!\\n"';
/** The disk thaws after this time even if the test hangs, because a process that waits for a frozen disk cannot be killed. */
const FROZEN_SECONDS_MAX = 30;
/** `FIFREEZE` on descriptor 3, and `FITHAW` when standard input closes, a signal arrives, or the time is up. */
const FREEZE = `
  $SIG{$_} = sub {} for qw(INT TERM HUP PIPE);
  open(my $dir, "<&=", 3) or die "$!\\n";
  ioctl($dir, 0xC0045877, 0) or die "$!\\n";
  syswrite(STDOUT, "frozen");
  select(my $input = chr(1), undef, undef, ${FROZEN_SECONDS_MAX});
  ioctl($dir, 0xC0045878, 0) or die "$!\\n";`;
const BOOT_ID = "/proc/sys/kernel/random/boot_id";

/** Skips a test by name without root, loop devices or these programs. Its file needs `.network.` in its name, to run in a sandbox. */
export function needsPowerCuts(...programs: readonly string[]): SkipOptions {
  const installed = needs(...SANDBOX_PROGRAMS, "mkfs.ext4", "losetup", "perl", ...programs);
  return installed.skip ? installed : { ...skipBecause(whyNoPowerCuts()), tags: installed.tags };
}

function whyNoPowerCuts(): string | undefined {
  if (process.getuid?.() !== 0) return "needs root, to mount a disk image";
  // The root of a user namespace may not use loop devices, and a container may lack their nodes.
  const { status, stdout } = spawnSync("losetup", ["--find"], { encoding: "utf8" });
  return status === 0 && existsSync(stdout.trim()) ? whyNoSandbox() : "needs root and a free loop device";
}

export class PowerDisk {
  readonly dir: string;
  readonly #scratch = realpathSync(mkdtempSync(join(tmpdir(), "patina-disk-")));
  readonly #image = join(this.#scratch, "ext4.img");

  /** Mounts a new file system over `dir`, with a synced copy of what `dir` has. No program may be using `dir`. */
  constructor(dir: string) {
    assert(isInSandbox(), "a disk image is mounted only in a sandbox");
    this.dir = dir;
    mkdirSync(dir, { recursive: true });
    run("mkfs.ext4", ["-q", "-b", "4096", "-E", "lazy_itable_init=0", "-d", dir, this.#image, SIZE]);
    this.#mount();
    rmSync(join(dir, "lost+found"), { recursive: true });
    this.sync();
  }

  /** For files that the test itself has written. */
  sync(): void {
    run("sync", ["--file-system", this.dir]);
  }

  /** Every later read or write fails, until `remount`. Throws, and does nothing, unless `dir` is on this image. */
  shutDown(): void {
    const { status, stderr } = this.#withOwnDirectory((opened) =>
      spawnSync("perl", ["-e", SHUT_DOWN], { stdio: [opened, "ignore", "pipe"] }),
    );
    assert(status === 0, `cannot shut down ${this.#image}: ${String(stderr)}`);
  }

  /** Every write waits until `work` has finished, as during a snapshot. Throws, and does nothing, unless `dir` is on this image. */
  async whileFrozen<T>(work: () => Promise<T>): Promise<T> {
    const holder = this.#withOwnDirectory((opened) =>
      spawn("perl", ["-e", FREEZE], { stdio: ["pipe", "pipe", "inherit", opened] }),
    );
    const exited = once(holder, "exit");
    try {
      await Promise.race([once(must(holder.stdout, "a pipe"), "data"), exited]);
      assert(holder.exitCode === null, `cannot freeze ${this.#image}`);
      return await work();
    } finally {
      holder.stdin?.destroy();
      await exited;
      assert(holder.exitCode === 0, `cannot freeze and thaw ${this.#image}`);
    }
  }

  #withOwnDirectory<T>(use: (descriptor: number) => T): T {
    const opened = openSync(this.dir, "r");
    try {
      // On any other directory, the caller would shut down or freeze one of the computer's own disks.
      const backing = backingFileOf(opened);
      assert(backing === this.#image, `${this.dir} is on ${backing ?? "no loop device"}, not on ${this.#image}`);
      return use(opened);
    } finally {
      closeSync(opened);
    }
  }

  /** Replays the file system's journal, as a boot does. */
  async remount(): Promise<void> {
    await this.#unmount();
    this.#mount();
  }

  async remove(): Promise<void> {
    await this.#unmount();
    rmSync(this.#scratch, { recursive: true });
  }

  #mount(): void {
    run("mount", ["-t", "ext4", "-o", MOUNT_OPTIONS, this.#image, this.dir]);
  }

  /** The children of a killed program may still be closing their files. */
  async #unmount(): Promise<void> {
    await until(`${this.dir} is unmounted`, () => spawnSync("umount", [this.dir]).status === 0);
  }
}

/** Cuts the power of these disks and programs at once. The disks return under a new boot id, and the caller starts the programs. */
export async function cutPower(disks: readonly PowerDisk[], programs: readonly Service[] = []): Promise<void> {
  for (const program of programs) program.freeze();
  for (const disk of disks) disk.shutDown();
  await Promise.all(programs.map(async (program) => program.kill()));
  for (const disk of disks) await disk.remount();
  changeBootId();
}

function changeBootId(): void {
  assert(isInSandbox(), "the boot id is changed only in a sandbox");
  const file = "/dev/shm/boot-id"; // The sandbox has its own /dev/shm.
  const isBound = existsSync(file);
  writeFileSync(file, `${randomUUID()}\n`);
  if (!isBound) run("mount", ["--bind", file, BOOT_ID]);
}

/** The file behind the loop device that an open descriptor is on. Undefined for every other device. */
function backingFileOf(descriptor: number): string | undefined {
  const { dev } = fstatSync(descriptor, { bigint: true });
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & 0xffff_f000n);
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xffff_ff00n);
  const path = `/sys/dev/block/${major}:${minor}/loop/backing_file`;
  return existsSync(path) ? readFileSync(path, "utf8").replace(/\n$/, "") : undefined;
}
