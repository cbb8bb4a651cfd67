/** Runs the rollback's command, and records what the command, the agents and the clients do until any repair. */
import { loadavg } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { must } from "@patina/base";
import {
  type Environment,
  expectThat,
  outputOf,
  runPatina,
  type Started,
  startPatina,
  succeeds,
  until,
} from "@patina/testkit";
import { NEAR } from "../single-faults/cases.ts";
import { sharedMs } from "../single-faults/host/order.ts";
import type { Stage } from "../single-faults/stage.ts";
import { AgentWatch } from "./agent-watch.ts";
import type { Apps } from "./apps.ts";
import type { Clients } from "./clients.ts";
import type { Run } from "./judge.ts";
import { seriesSince, watchUntilQuiet } from "./measurement.ts";
import { COMMAND_ENDS_WITHIN_MS, isLastingByDesign, settledMsOf, type Trouble } from "./trouble-judge.ts";
import { namesOf, type TroubledRegion } from "./troubles.ts";

const COMMIT_WITHIN_MS = 120_000;
/** Outlasts the two minutes for which blocked agents refuse writes. */
const SETTLED_WITHIN_MS = 180_000;
const READ_EVERY_MS = 5;
/** What the command prints as the agents begin their stages, just before its commit, and just after it. */
const SAYS = {
  staging: "the agents are preparing",
  committing: "opening generation",
  committed: " is open: ",
} as const;

interface Setting {
  readonly stage: Stage;
  readonly clients: Clients;
  readonly apps: Apps;
  readonly region: TroubledRegion | undefined;
  readonly flags: readonly string[];
  readonly rule: Run["rule"];
}

/** One run of the rollback's command. `commitMs` is absent if it has exited without a commit. */
interface Command {
  readonly fromMs: number;
  readonly program: Started;
  commitMs?: number;
  end?: { readonly status: number; readonly endedMs: number };
}

interface StatusFinding {
  readonly text: string;
  readonly effects?: readonly StatusFinding[];
}

export class Rollback {
  readonly #setting: Setting;
  readonly #faults: string[] = [];
  #silence: Trouble["silence"];

  constructor(setting: Setting) {
    this.#setting = setting;
  }

  async play(): Promise<Run> {
    const { stage, clients, region, rule } = this.#setting;
    const measured = await (region === undefined ? this.#playHealthy() : this.#playTroubled(region));
    return { ...measured, rule, series: seriesSince(stage, clients, measured.fromMs), faults: this.#faults };
  }

  async #playHealthy(): Promise<Omit<Run, "rule" | "series" | "faults">> {
    const { stage, clients } = this.#setting;
    const { fromMs, commitMs, program } = await this.#commit();
    await outputOf(program.ended);
    const commandEndedMs = sharedMs();
    stage.say(`the command has ended, at a load of ${loadavg()[0]?.toFixed(1)}:\n${program.output()}`);
    return { fromMs, commitMs, commandEndedMs, toMs: await watchUntilQuiet(stage, clients) };
  }

  async #playTroubled(region: TroubledRegion): Promise<Omit<Run, "rule" | "series" | "faults">> {
    const { stage, clients } = this.#setting;
    const watch = new AgentWatch(stage.fleet.hosts(NEAR), region.doomed);
    try {
      const command = await this.#commit();
      const { fromMs, commitMs } = command;
      const known = {
        name: region.name,
        hosts: namesOf(region.troubled),
        healthy: namesOf(region.healthy),
        commitMs,
        samples: watch.samples,
        ...(this.#silence && { silence: this.#silence }),
      };
      const ended = await this.#untilSettled(command, () => settledMsOf(known));
      const toMs = await watchUntilQuiet(stage, clients, (it) => !isLastingByDesign(it, known));
      const trouble = { ...known, command: ended, status: await this.#status() };
      return { fromMs, commitMs, commandEndedMs: ended.endedMs, toMs, trouble };
    } finally {
      await watch.stop();
    }
  }

  /** The operator's commands begin at a healthy host. A router knows every cluster, so they prefer that agent. */
  get #env(): Environment {
    const { stage, region } = this.#setting;
    const entry = must(region?.healthy.at(-1) ?? stage.fleet.hosts(NEAR).at(-1), "a worker");
    return { ...stage.fleet.env, PATINA_ADDR: entry.agents.at(-1)?.api };
  }

  /** If no worker can stage, the command must refuse at first. One that commits instead is measured all the same. */
  async #commit(): Promise<Command & { readonly commitMs: number }> {
    let command = await this.#start();
    if (this.#setting.region?.name === "full-disks") {
      if (command.commitMs === undefined) {
        await this.#checkRefusal(command);
        command = await this.#start("--force");
      } else this.#faults.push("the command has committed without --force");
    }
    const { commitMs, program } = command;
    expectThat(commitMs !== undefined, `the command has not committed:\n${program.output()}`);
    return Object.assign(command, { commitMs });
  }

  async #checkRefusal({ program, end }: Command): Promise<void> {
    const { stage } = this.#setting;
    stage.say(`the command has refused with ${end?.status}:\n${program.output()}`);
    if (end?.status === 0) this.#faults.push("the command has refused, but exited with 0");
    if (!program.output().includes("--force")) this.#faults.push("the command's refusal does not mention --force");
    for (const host of stage.fleet.hosts(NEAR)) {
      const { ready, restore } = await host.readiness();
      if (!ready || restore !== undefined) this.#faults.push(`the refused command has disturbed ${host.name}`);
    }
  }

  /** Resolves once the command has committed or exited. It reads the output often, because a switch is soon over. */
  async #start(...more: readonly string[]): Promise<Command> {
    const { stage, flags } = this.#setting;
    stage.say(`rolling back at ${stage.fleet.nowMs()} by the clock of the agents' logs`);
    const program = startPatina(["region", "rollback", ...flags, "--yes", ...more], this.#env);
    const command: Command = { fromMs: sharedMs(), program };
    void program.ended.then(({ status }) => (command.end = { status, endedMs: sharedMs() }));
    while (command.end === undefined && command.commitMs === undefined) {
      await delay(READ_EVERY_MS);
      expectThat(sharedMs() - command.fromMs < COMMIT_WITHIN_MS, `the command is stuck:\n${program.output()}`);
      if (program.output().includes(SAYS.committed)) command.commitMs = sharedMs();
      this.#silenceIfDue(program.output());
    }
    return command;
  }

  /** A host freezes while the command waits for its stage, and dies with a finished stage. */
  #silenceIfDue(printed: string): void {
    const { stage, apps, region } = this.#setting;
    const host = region?.doomed;
    const dies = region?.name === "dead-host";
    if (host === undefined || this.#silence !== undefined) return;
    if (!printed.includes(dies ? SAYS.committing : SAYS.staging)) return;
    const lostApps = apps.all.flatMap(({ name, worker }) => (dies && worker === host ? name : []));
    this.#silence = { atMs: sharedMs(), lostApps };
    host.freeze(); // Cutting the link takes a moment, in which the agent must not switch.
    if (!dies) return;
    apps.closeMachinesOf(host);
    void stage.fleet.powerOff(host);
  }

  /** Stops a command that is overdue, because it may wait for eight minutes. */
  async #untilSettled(command: Command, settledMs: () => number | undefined): Promise<Trouble["command"]> {
    const isOver = (): boolean =>
      sharedMs() > (settledMs() ?? Infinity) + (command.end === undefined ? COMMAND_ENDS_WITHIN_MS : 0);
    await succeeds(until("the rollback has settled", isOver, SETTLED_WITHIN_MS)); // The verdict says if it has not.
    const { end, program } = command;
    if (end === undefined) await program.stop();
    const how = end === undefined ? "was stopped" : `has exited with ${end.status}`;
    this.#setting.stage.say(`the command ${how}, and the load is ${loadavg()[0]?.toFixed(1)}:\n${program.output()}`);
    return { endedMs: sharedMs(), ...end, output: program.output() };
  }

  async #status(): Promise<string[]> {
    const { stdout, stderr } = await runPatina(["status", "-o", "json"], this.#env);
    const textsOf = ({ text, effects = [] }: StatusFinding): string[] => [text, ...effects.flatMap(textsOf)];
    const clusters = stdout.startsWith("[") ? (JSON.parse(stdout) as { findings: StatusFinding[] }[]) : [];
    const texts = clusters.flatMap(({ findings }) => findings.flatMap(textsOf));
    this.#setting.stage.say(`patina status reports:\n${[...texts, stderr].join("\n")}`);
    return texts;
  }
}
