/** Which test files each suite runs. Files are found and not listed, so that each one is in `quick`, `fleets` or `long`. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const HOMES = ["packages", "regional", "global", "ops"];
const GENERATED = ["dist", "node_modules"];
/** Tests that start fleets, simulate them, or kill processes take most of the time. */
const FLEET_TEST = /^ops\/(e2e|scenarios)\/|^ops\/sim\/src\/(?!explore\/)|\/src\/proof\/|\.(network|int)\./;
/** These run real agents. The other fleet tests run in virtual time, or have no deadline. */
const REAL_AGENTS = /^ops\/(e2e|scenarios|bench)\/|^packages\/daemon\/src\/proof\/|\/wedge\.int\./;
const ONLY_COMPUTES =
  /^ops\/sim\/|^packages\/(database|membership|replication|view|queries\/src\/engine)\/|^ops\/dev\/tidy\./;
/** What a test that judges by seconds uses. One that only waits for conditions passes on a busy computer, too. */
const JUDGES_BY_SECONDS =
  /Observer|SteadyRequests|expectWithin|toBeLessThan|performance\.now|monotonicMs|WITHIN_MS = 1?\d_?000\b/;
/** The fleet tests of `npm test`: the three jobs, and the README's commands. */
const QUICK_FLEET_TESTS = ["ops/e2e/src/setup/three-jobs.test.ts", "ops/e2e/src/setup/dev-fleet.test.ts"];
/** Each of these takes many seconds. They run with the fleet tests, so that `npm test` stays short. */
export const SLOW_TESTS = [
  "global/src/index/rib.test.ts",
  "ops/dev/bare-machine.test.ts",
  "ops/dev/infra.test.ts",
  "ops/dev/observability.test.ts",
  "ops/dev/tidy.test.ts",
  "ops/manual/src/reference.test.ts",
  "ops/sim/src/explore/checkpoints/checkpoints.test.ts",
  "ops/sim/src/explore/explore.test.ts",
  "packages/checkpoint/src/doctor/providers.test.ts",
  "packages/checkpoint/src/file/shared-directory.test.ts",
  "packages/checkpoint/src/gc/gc.test.ts",
  "packages/checkpoint/src/restoring/restore.test.ts",
  "packages/client/src/calls.test.ts",
  "packages/daemon/src/io/streams.test.ts",
  "packages/daemon/src/maintenance/maintenance.test.ts",
  "packages/features/src/corrosion/listeners.test.ts",
  "packages/features/src/dns/dns-thread.test.ts",
  "packages/features/src/postgres/access.test.ts",
  "packages/features/src/postgres/listener.test.ts",
  "packages/membership/src/network.test.ts",
  "packages/queries/src/engine/histories.test.ts",
  "packages/queries/src/live/host.test.ts",
  "packages/queries/src/live/marks.test.ts",
  "packages/queries/src/live/resume.test.ts",
  "packages/queries/src/readers/pool.test.ts",
  "packages/restore/src/with-backup/lost-writes-watch.test.ts",
  "packages/restore/src/with-backup/no-loss.test.ts",
  "packages/backup/src/restoring/prepare-data-dir.test.ts",
  "packages/replication/src/agent.test.ts",
  "packages/replication/src/streams/reachability.test.ts",
  "packages/database/src/migration/concurrent-schemas.test.ts",
  "packages/database/src/owners/owners.test.ts",
  "packages/database/src/write/write-counter.test.ts",
  "packages/system/src/threads/one-shot-process.test.ts",
  "packages/view-io/src/watch/watch-socket.test.ts",
  "packages/view/src/large-apps.test.ts",
  "packages/view/src/link/link.test.ts",
  "regional/src/machines/region-parts.test.ts",
];
/** CI runs the upgrade from the last release for every commit. */
const UPGRADE = "ops/e2e/src/hosts/upgrade.proof.test.ts";

type Filter = (path: string, root: string) => boolean;

const isProof = (path: string): boolean => path.endsWith(".proof.test.ts");
const isInRelease = (path: string): boolean =>
  !isProof(path) && (!FLEET_TEST.test(path) || QUICK_FLEET_TESTS.includes(path));
const isQuick = (path: string): boolean => isInRelease(path) && !SLOW_TESTS.includes(path);
const hasTwoSizes: Filter = (path, root) => /\bsized[(<]/.test(readFileSync(join(root, path), "utf8"));

const SUITES: Readonly<Record<string, Filter>> = {
  /** `npm test`. */
  quick: isQuick,
  /** `npm run release`, on the Node that the packages bring. */
  release: isInRelease,
  /** `npm test` with paths. */
  named: (path) => !isProof(path),
  /** `npm run proof`, and its two parts in CI. */
  proof: (path, root) => !isQuick(path) || hasTwoSizes(path, root),
  fleets: (path) => path === UPGRADE || !(isProof(path) || isQuick(path)),
  long: (path, root) => path !== UPGRADE && (isProof(path) || hasTwoSizes(path, root)),
};

/** Without the name of a suite, every file can be run. */
export function filesOf(suite: string | undefined, root: string): { include: string[]; exclude: string[] } {
  const isIn = SUITES[suite ?? ""] ?? (() => true);
  const include = HOMES.flatMap((home) => testsIn(root, home)).filter((path) => isIn(path, root));
  return { include, exclude: GENERATED.map((name) => `**/${name}/**`) };
}

/** Two fleets on two cores make each other late, so nothing runs beside a file that would take that for a fault. */
export function runsAlone(path: string, root: string): boolean {
  if (path.includes(".network.")) return true;
  return REAL_AGENTS.test(path) && (isProof(path) || JUDGES_BY_SECONDS.test(readFileSync(join(root, path), "utf8")));
}

/** These files only compute, in virtual time or against a model, so it does not matter how little of the CPU they get. */
export function onlyComputes(path: string): boolean {
  return ONLY_COMPUTES.test(path) && !path.includes(".int.") && !isQuick(path);
}

/** These slow files use real sockets and timers but start no fleet, so half a core is enough for them. */
export function isLight(path: string): boolean {
  return !REAL_AGENTS.test(path) && !path.includes(".network.") && !onlyComputes(path) && !isQuick(path);
}

function testsIn(root: string, folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return GENERATED.includes(entry.name) ? [] : testsIn(root, path);
    return path.endsWith(".test.ts") ? [path] : [];
  });
}
