/** Runs the rollback's command on a troubled region, and records what the command and the agents do until the repair. */
import { loadavg } from "node:os";
import { must } from "@patina/base";
import {
  type Environment,
  expectThat,
  type Host,
  runPatina,
  type Started,
  startPatina,
  succeeds,
  until,
} from "@patina/testkit";
import { sharedMs } from "../single-faults/host/order.ts";
import type { Stage } from "../single-faults/stage.ts";
import { AgentWatch } from "./agent-watch.ts";
import type { Apps } from "./apps.ts";
import type { Clients } from "./clients.ts";
import type { Run } from "./judge.ts";
import { seriesSince, WATCH, watchUntilQuiet } from "./measurement.ts";
import { COMMAND_ENDS_WITHIN_MS, isLastingByDesign, settledMsOf, type Trouble, unlistedMsOf } from "./trouble-judge.ts";
import { namesOf, type TroubledRegion } from "./troubles.ts";

const COMMIT_WITHIN_MS = 120_000;
/** An agent gives up on settling after three minutes. */
const SETTLED_WITHIN_MS = 240_000;

interface Setting {
  readonly stage: Stage;
  readonly clients: Clients;
  readonly apps: Apps;
  readonly region: TroubledRegion;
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

export class TroubledRollback {
  readonly #setting: Setting;
  /** The operator's commands begin at this worker, which is the last to exit if any worker is healthy. */
  readonly #entry: Host;
  readonly #faults: string[] = [];
  #death: Trouble["death"];

  constructor(setting: Setting) {
    this.#setting = setting;
    this.#entry = must(setting.region.healthy.at(-1) ?? setting.region.line.at(-1), "a worker");
  }

  async play(): Promise<Run> {
    const { stage, clients, region, rule } = this.#setting;
    const watch = new AgentWatch(region.line, region.doomed !== undefined);
    try {
      if (region.doomed !== undefined) void this.#killInTurn(region.doomed);
      const command = await this.#commit();
      const { fromMs, commitMs = fromMs } = command;
      const known = { name: region.name, hosts: namesOf(region.troubled), healthy: namesOf(region.healthy), commitMs };
      const progress = { ...known, samples: watch.samples };
      const ended = await this.#untilSettled(command, () => settledMsOf(progress));
      const death = this.#death && { death: this.#death };
      if (death !== undefined)
        await succeeds(until("the dead host is unlisted", () => unlistedMsOf(progress) !== undefined, WATCH.maxMs));
      const toMs = await watchUntilQuiet(stage, clients, (it) => !isLastingByDesign(it, { ...known, ...death }));
      const status = await this.#status();
      const plan = /^Plan:\n( .*\n)*/m.exec(ended.output)?.[0] ?? "";
      const trouble = { ...progress, ...death, plan, command: ended, status };
      const series = seriesSince(stage, clients, fromMs);
      return { rule, fromMs, commandEndedMs: ended.endedMs, toMs, series, faults: this.#faults, trouble };
    } finally {
      await watch.stop();
    }
  }

  get #env(): Environment {
    const { fleet } = this.#setting.stage;
    // A router knows every cluster, so the operator prefers the one on that host.
    return { ...fleet.env, PATINA_ADDR: this.#entry.agents.at(-1)?.api };
  }

  /** If no worker can restore, the command must refuse at first. One that commits instead is measured all the same. */
  async #commit(): Promise<Command> {
    let command = await this.#start();
    if (this.#setting.region.healthy.length === 0) {
      if (command.commitMs === undefined) {
        await this.#checkRefusal(command);
        command = await this.#start("--force");
      } else this.#faults.push("the command has committed without --force");
    }
    expectThat(command.commitMs !== undefined, `the command has not committed:\n${command.program.output()}`);
    return command;
  }

  async #checkRefusal({ program, end }: Command): Promise<void> {
    const { stage, region } = this.#setting;
    stage.say(`the command has refused with ${end?.status}:\n${program.output()}`);
    if (end?.status === 0) this.#faults.push("the command has refused, but exited with 0");
    if (!program.output().includes("--force")) this.#faults.push("the command's refusal does not mention --force");
    for (const host of region.line) {
      const { ready, restore } = await host.readiness();
      if (!ready || restore !== undefined) this.#faults.push(`the refused command has disturbed ${host.name}`);
    }
  }

  /** Resolves once the store has the restore's record, or the command has exited without writing it. */
  async #start(...more: readonly string[]): Promise<Command> {
    const { stage, flags } = this.#setting;
    stage.say(`rolling back at ${stage.fleet.nowMs()} by the clock of the agents' logs`);
    const args = ["region", "rollback", ...flags, "--yes", ...more];
    const command: Command = { fromMs: sharedMs(), program: startPatina(args, this.#env, stage.fleet.installed) };
    void command.program.ended.then(({ status }) => (command.end = { status, endedMs: sharedMs() }));
    const isDecided = async (): Promise<boolean> => {
      const hadExited = command.end !== undefined;
      if (!(await this.#isCommitted())) return hadExited;
      command.commitMs = sharedMs();
      return true;
    };
    await until("the command has committed or refused", isDecided, COMMIT_WITHIN_MS);
    return command;
  }

  async #isCommitted(): Promise<boolean> {
    if (this.#setting.region.line.some(({ failures }) => failures.length > 0)) return true;
    const asking = this.#entry.client.request<{ pending: unknown }>("/v1/generation");
    return asking.then(
      ({ pending }) => pending !== null,
      () => false,
    );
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

  async #killInTurn(host: Host): Promise<void> {
    const { stage, apps, region } = this.#setting;
    await host.ended();
    if (stage.fleet.stopped.aborted) return;
    const exited = region.line.filter(({ failures }) => failures.length > 0);
    if (exited.length !== region.line.indexOf(host) + 1) this.#faults.push(`${host.name} has exited out of turn`);
    this.#death = { atMs: sharedMs(), apps: apps.all.flatMap(({ name, worker }) => (worker === host ? name : [])) };
    apps.closeMachinesOf(host);
    await stage.fleet.powerOff(host);
  }

  async #status(): Promise<string[]> {
    const { stdout, stderr } = await runPatina(
      ["status", "-o", "json"],
      this.#env,
      this.#setting.stage.fleet.installed,
    );
    const textsOf = ({ text, effects = [] }: StatusFinding): string[] => [text, ...effects.flatMap(textsOf)];
    const clusters = stdout.startsWith("[") ? (JSON.parse(stdout) as { findings: StatusFinding[] }[]) : [];
    const texts = clusters.flatMap(({ findings }) => findings.flatMap(textsOf));
    this.#setting.stage.say(`patina status reports:\n${[...texts, stderr].join("\n")}`);
    return texts;
  }
}
