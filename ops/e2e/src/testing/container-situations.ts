/** The table of a container's life: what happens to the containers of the app `shop`, and what users must then see. */
import { existsSync, rmSync } from "node:fs";
import { type PackagedEngine, until } from "@patina/testkit";
import type { ContainerOptions, ContainerSite } from "./container-site.ts";
import type { Expected } from "./shop-views.ts";

type Act = (site: ContainerSite) => unknown;

export interface Outcome extends Expected {
  /** The outcome must outlast the ten seconds after which the registrar judges an exit or a start again. */
  readonly mustLast?: boolean;
}

export interface Situation {
  readonly name: string;
  /** Why an engine cannot express the situation, if it cannot. */
  readonly whyNot?: (engine: PackagedEngine) => string | undefined;
  /** After the first step, `status` must show no warning at any moment. */
  readonly isOrdinary?: boolean;
  readonly steps: readonly (readonly [name: string, act: Act, outcome: Outcome])[];
}

const CRASHED = /the container exited with status 3/;
const LOOPING = /keeps restarting: it exited with status 3/;
const NOT_STARTED = /the container could not be started: \S/;
const REMOVED = { flags: "--rm" };

const serving = (...names: string[]): Outcome => ({ serving: names });
const failing = (failure: RegExp, ...names: string[]): Outcome => ({ serving: names, failure });
const starting = (failure: RegExp, ...names: string[]): Outcome => ({ serving: names, failure, isStarting: true });
const lasting = (outcome: Outcome): Outcome => ({ ...outcome, mustLast: true });

function onlyPodman({ program }: PackagedEngine): string | undefined {
  return program === "podman" ? undefined : "only Podman has Quadlet";
}

function onlyDocker({ program }: PackagedEngine): string | undefined {
  return program === "docker" ? undefined : "Podman's containers do not depend on a daemon";
}

function recordsErrors({ program, software }: PackagedEngine): string | undefined {
  const isSilent = program === "podman" && software.suite === "bookworm";
  return isSilent ? "Podman 4.3 does not record why a start has failed" : undefined;
}

function recordsHealthKills({ software }: PackagedEngine): string | undefined {
  return software.suite === "bookworm" ? "Podman 4.3 kills a container that its events still call healthy" : undefined;
}

function recordsMissingMounts({ program }: PackagedEngine): string | undefined {
  return program === "docker" ? "`docker start` rejects a missing mount without recording anything" : undefined;
}

function run(name: string, order = "serve", options?: ContainerOptions): Act {
  return async (site) => site.run(name, order, options);
}

function cli(line: string): Act {
  return async (site) => site.cli(line);
}

function shell(line: string): Act {
  return async (site) => site.host.run(line);
}

function order(name: string, commands: string): Act {
  return (site) => site.order(name, commands);
}

function inTurn(...acts: readonly Act[]): Act {
  return async (site) => {
    for (const act of acts) await act(site);
  };
}

function listed(name: string): Act {
  return async (site) => site.untilListed(name);
}

function exited(name: string): Act {
  return async (site) => site.untilExited(name);
}

function crash(name: string): Act {
  return inTurn(order(name, "exit 3"), exited(name));
}

function unobserved(...acts: readonly Act[]): Act {
  return async (site) => site.restartRegistrar(() => inTurn(...acts)(site));
}

function quadlet(name: string, restart: "no" | "always" = "no", flags = ""): Act {
  return inTurn(async (site) => site.installQuadlet(name, "serve", restart, flags), shell(`systemctl start ${name}`));
}

function refusedRun(name: string, options: ContainerOptions): Act {
  return async (site) => site.cliFails(`run --detach ${site.prepare(name, "serve", options)}`);
}

function refusedStart(name: string): Act {
  return async (site) => site.cliFails(`start ${name}`);
}

function reload(name: string): Act {
  return async (site) => {
    await site.cli(`kill --signal HUP ${name}`);
    await until(`${name} has reloaded`, () => existsSync(site.pathOf(name, "reloaded")));
  };
}

function removeMount(name: string): Act {
  return (site) => rmSync(site.pathOf(name, ""), { recursive: true });
}

/** The server ignores SIGTERM until its next order. */
function stopSlowly(name: string, command: (program: string) => string): Act {
  return async (site) => {
    site.order(name, "trap '' TERM; : >/own/patient");
    await until(`${name} ignores SIGTERM`, () => existsSync(site.pathOf(name, "patient")));
    await site.host.run(`systemd-run ${command(site.engine.program)}`);
  };
}

const restartEngine: Act = async (site) =>
  site.host.run(
    `systemctl reset-failed && systemctl restart ${site.isDocker ? "docker" : "podman.socket podman.service"}`,
  );

/** Docker has no `--replace`, so the old container is removed first. */
function replace(name: string, commands: string): Act {
  return async (site) => {
    // The old container would obey the new order, so the new container alone gets this variable.
    const options = { flags: site.isDocker ? "--env=NEW=1" : "--env=NEW=1 --replace" };
    if (site.isDocker) await site.cli(`rm --force ${name}`);
    await site.run(name, `if [ "$NEW" ]; then ${commands}; fi`, options);
  };
}

/** A job has the app's label, but no port. */
function failedJob(flags: string): Act {
  const command = "/busybox sh -c '/busybox sleep 1; exit 1'";
  return async (site) => site.cliFails(`run ${flags} --label=patina.app=shop localhost/tiny ${command}`);
}

const KILLED_IF_UNHEALTHY = `--health-cmd='["/busybox","ls","/own/index.html"]' --health-interval=2s --health-on-failure=kill`;
const COMPOSE = { app: "--label=com.docker.compose.service=shop --label=com.docker.compose.project=store" };
/** The check is so rare that only a restart itself can take the traffic away. */
const RARELY_CHECKED = { flags: "--restart=always", check: "http:/ every=1h" };

// prettier-ignore
const CRASHES: readonly Situation[] = [
  { name: "checks, pauses and crashes", steps: [
    ["a first container", run("v1"), serving("v1")],
    ["a slow start", run("v2", "", { check: "tcp every=500ms" }), starting(/ECONNREFUSED/, "v1")],
    ["the end of the slow start", order("v2", "serve"), serving("v1", "v2")],
    ["a failing check", (site) => site.setPage("v1", false), failing(/404/, "v2")],
    ["a recovery", (site) => site.setPage("v1", true), serving("v1", "v2")],
    ["a pause", cli("pause v2"), serving("v1")],
    ["the end of the pause", cli("unpause v2"), serving("v1", "v2")],
    ["a crash", crash("v2"), failing(CRASHED, "v1")],
    ["a leftover container", unobserved(failedJob("--name=leftover")), failing(CRASHED, "v1")],
    ["a replacement", run("v3"), serving("v1", "v3")],
    ["a requested stop", cli("stop v3"), serving("v1")],
    ["a finished job", inTurn(run("job"), listed("job"), order("job", "exit 0"), exited("job")), serving("v1")],
    ["a crash of the last container, unobserved", unobserved(crash("v1")), failing(CRASHED)],
    ["the removal of the crashed container", cli("rm v1"), serving()],
  ] },
  { name: "a restart policy", steps: [
    ["two containers", inTurn(run("v1"), run("v2", "serve", RARELY_CHECKED)), serving("v1", "v2")],
    ["a restart with a slow start", order("v2", ": >/own/order; exit 3"), starting(/ECONNREFUSED|ECONNRESET|hang up/, "v1")],
    ["a crash loop", order("v2", "/busybox sleep 2; exit 3"), failing(LOOPING, "v1")],
    ["the end of the crash loop", order("v2", "serve"), serving("v1", "v2")],
    ["a requested stop", cli("stop v2"), lasting(serving("v1"))],
  ] },
  ...["unless-stopped", "always"].map((policy): Situation => ({ name: `a reload signal under --restart=${policy}`, steps: [
    ["a container", run("v1", "serve", { flags: `--restart=${policy}` }), serving("v1")],
    ["a reload", reload("v1"), serving("v1")],
    // After any signal, an engine may leave the container down instead of restarting it.
    ["a crash after another reload", inTurn(reload("v1"), order("v1", "exit 3")), lasting(failing(/exited with status 3/))],
  ] })),
  { name: "a crash with --rm", steps: [
    ["two containers", inTurn(run("v1", "serve", REMOVED), run("v2", "serve", REMOVED)), serving("v1", "v2")],
    ["a crash", crash("v2"), lasting(failing(CRASHED, "v1"))],
    ["a successor", run("v3", "serve", REMOVED), serving("v1", "v3")],
    ["a requested stop", cli("stop v1"), serving("v3")],
    ["a crash of the last container, unobserved", unobserved(crash("v3")), failing(CRASHED)],
  ] },
  { name: "a Quadlet crash", whyNot: onlyPodman, steps: [
    ["a unit", quadlet("v1"), serving("v1")],
    ["a crash", crash("v1"), lasting(failing(CRASHED))],
    ["a start by hand", inTurn(order("v1", "serve"), shell("systemctl restart v1")), serving("v1")],
    ["a crash, unobserved", unobserved(crash("v1")), failing(CRASHED)],
  ] },
  { name: "a Quadlet crash loop", whyNot: onlyPodman, steps: [
    ["a unit", quadlet("v1", "always"), serving("v1")],
    ["a loop of fresh containers", order("v1", "/busybox sleep 1; exit 3"), lasting(failing(/exited with status 3/))],
    ["the end of the loop", order("v1", "serve"), serving("v1")],
  ] },
  { name: "a Quadlet that Podman kills when it is unhealthy", whyNot: (engine) => onlyPodman(engine) ?? recordsHealthKills(engine), steps: [
    ["a unit", quadlet("v1", "no", KILLED_IF_UNHEALTHY), serving("v1")],
    ["a kill", inTurn((site) => site.setPage("v1", false), exited("v1")), lasting(failing(/was killed, because its HEALTHCHECK failed/))],
  ] },
  { name: "a slow crash loop", steps: [
    ["a deploy that exits after twelve seconds", run("v1", "/busybox sleep 12; exit 3", { flags: "--restart=always" }), lasting(failing(/exited with status 3/))],
    ["the end of the loop", order("v1", "serve"), serving("v1")],
  ] },
];

// prettier-ignore
const FAILED_STARTS: readonly Situation[] = [
  { name: "a failed deploy", steps: [
    ["the old version", run("v1"), serving("v1")],
    ["a new version that exits", inTurn(cli("stop v1"), run("v2", "exit 3")), lasting(failing(CRASHED))],
    ["a rollback", cli("start v1"), serving("v1")],
    ["another attempt, unobserved", unobserved(run("v3", "exit 3"), exited("v3")), failing(CRASHED, "v1")],
    ["the removal of that attempt", cli("rm v3"), serving("v1")],
  ] },
  { name: "a failed deploy that replaces the container", steps: [
    ["the old version", run("v1"), serving("v1")],
    ["a new version that exits", replace("v1", "exit 3"), failing(CRASHED)],
    ["a version that works", replace("v1", "serve"), serving("v1")],
  ] },
  { name: "a failed deploy with --rm", steps: [
    ["the old version", run("v1", "serve", REMOVED), serving("v1")],
    ["a new version that exits", inTurn(cli("stop v1"), run("v2", "exit 3", REMOVED)), failing(CRASHED)],
    ["a version that works", run("v3", "serve", REMOVED), serving("v3")],
  ] },
  { name: "a failed deploy with Quadlet", whyNot: onlyPodman, steps: [
    ["the old version", quadlet("v1"), serving("v1")],
    ["a new version that exits", inTurn(order("v1", '[ "$up" ] || exit 3'), shell("systemctl restart v1 || true")), failing(CRASHED)],
    ["a version that works", inTurn(order("v1", "serve"), shell("systemctl restart v1")), serving("v1")],
  ] },
  { name: "containers that the engine cannot start", whyNot: recordsErrors, steps: [
    ["a container", run("v1"), serving("v1")],
    ["a taken port", refusedRun("v2", { portOf: "v1" }), failing(NOT_STARTED, "v1")],
    ["the removal of that container", cli("rm v2"), serving("v1")],
    ["a missing program", refusedRun("v3", { command: "/missing" }), failing(/could not be started: .*missing/, "v1")],
    ["a stop, and another removal", inTurn(cli("rm v3"), cli("stop v1")), serving()],
    ["a start whose port has been taken", inTurn(run("other", "serve", { portOf: "v1", app: "--label=patina.app=other" }), refusedStart("v1")), failing(NOT_STARTED)],
    ["a start with the port", inTurn(cli("stop other"), cli("start v1")), serving("v1")],
  ] },
  { name: "a missing mount at a start", whyNot: (engine) => recordsErrors(engine) ?? recordsMissingMounts(engine), steps: [
    ["a container", run("v1"), serving("v1")],
    ["a start without the mount", inTurn(cli("stop v1"), removeMount("v1"), refusedStart("v1")), failing(NOT_STARTED)],
    ["a start with the mount", inTurn((site) => site.writeFiles("v1", "serve"), cli("start v1")), serving("v1")],
  ] },
];

// prettier-ignore
const RESTARTS_AND_STOPS: readonly Situation[] = [
  { name: "the engine's restart", steps: [
    ["two containers", inTurn(run("v1", "serve", { flags: "--restart=unless-stopped" }), run("v2", "serve", RARELY_CHECKED)), serving("v1", "v2")],
    ["a restart", restartEngine, lasting(serving("v1", "v2"))],
    ["a restart, unobserved", unobserved(restartEngine), serving("v1", "v2")],
    ["a crash loop after another restart", inTurn(restartEngine, order("v1", "/busybox sleep 1; exit 3")), failing(LOOPING, "v2")],
  ] },
  { name: "a missing mount after the engine's restart", whyNot: onlyDocker, steps: [
    ["two containers", inTurn(run("v1", "serve", { flags: "--restart=unless-stopped" }), run("v2")), serving("v1", "v2")],
    // The container without a restart policy stays down as well, but has only been stopped.
    ["a restart without the mount", inTurn(shell("systemctl stop docker.socket docker"), removeMount("v1"), shell("systemctl start docker")), lasting(failing(NOT_STARTED))],
    ["a start with the mount", inTurn((site) => site.writeFiles("v1", "serve"), cli("start v1")), serving("v1")],
  ] },
  { name: "a slow stop", isOrdinary: true, steps: [
    ["two containers", inTurn(run("v1"), run("v2")), serving("v1", "v2")],
    ["the stop signal", stopSlowly("v2", (program) => `${program} stop -t 100 v2`), { serving: ["v1"], answering: ["v1", "v2"] }],
    ["an unsuccessful exit", crash("v2"), lasting(serving("v1"))],
  ] },
];

// prettier-ignore
const ORDINARY_WORK: readonly Situation[] = [
  { name: "rolling deploys, jobs and scaling down", isOrdinary: true, steps: [
    ["a first container", run("v1"), serving("v1")],
    ["a rolling deploy", inTurn(run("v2"), listed("v2"), cli("stop v1")), serving("v2")],
    ["a rolling deploy with --rm", inTurn(run("v3", "serve", REMOVED), listed("v3"), cli("stop v2"), cli("rm v1 v2")), serving("v3")],
    ["scaling up", inTurn(run("v4"), run("v5", "serve", REMOVED)), serving("v3", "v4", "v5")],
    ["a restart by hand", cli("restart v4"), serving("v3", "v4", "v5")],
    ["scaling down", inTurn(cli("stop v3"), cli("stop v5")), serving("v4")],
    ["one-off jobs that fail", inTurn(failedJob("--rm"), failedJob("--name=migration")), serving("v4")],
    ["scaling to zero, unobserved", unobserved(cli("stop v4")), lasting(serving())],
  ] },
  { name: "a Compose project", isOrdinary: true, steps: [
    ["its start", inTurn(run("v1", "serve", COMPOSE), run("v2", "serve", COMPOSE)), serving("v1", "v2")],
    ["its stop", cli("stop v1 v2"), serving()],
    ["its removal", cli("rm v1 v2"), serving()],
  ] },
  { name: "restarting and stopping a Quadlet", whyNot: onlyPodman, isOrdinary: true, steps: [
    ["two units", inTurn(quadlet("v1", "always"), quadlet("v2", "always")), serving("v1", "v2")],
    ["a restart", shell("systemctl restart v1"), serving("v1", "v2")],
    ["a restart, unobserved", unobserved(shell("systemctl restart v2")), serving("v1", "v2")],
    ["a stop", shell("systemctl stop v1 v2"), lasting(serving())],
  ] },
];

export const SITUATIONS: readonly Situation[] = [...CRASHES, ...FAILED_STARTS, ...RESTARTS_AND_STOPS, ...ORDINARY_WORK];
