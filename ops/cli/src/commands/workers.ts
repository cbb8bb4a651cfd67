/**
 * Defines the `patina workers` command group. A worker is a host that runs machines and a regional agent. Each
 * subcommand is implemented in a `workers-*.ts` file, except for the short `auto-remove`, which is below.
 */
import { AppError, durationMs } from "@patina/base";
import { API } from "@patina/contract";
import { type Command, Option } from "commander";
import { withAuditLogging } from "../operations/operation.js";
import { print } from "../output.js";
import { withDryRunAndForce } from "./drain-effect.js";
import { wellConnectedAgent, withWait } from "./draining.js";
import { type CommonOptions, loadFleet, withCommon } from "./options.js";
import { passRegionTo, withRegion } from "./region-option.js";
import { drain, resume } from "./workers-drain.js";
import { list } from "./workers-list.js";
import { addRelease } from "./workers-release.js";
import { addRemove } from "./workers-remove.js";

const AWAY_MS_MIN = 60_000;
const AWAY_MS_MAX = 365 * 86_400_000;

export function addWorkers(program: Command): void {
  const workers = program.command("workers").description("list, drain, resume and remove workers");
  const add = (name: string, help: string): Command =>
    withCommon(workers.command(name).description(help)).option(
      "--region <region>",
      "look only in this region (default: all regions)",
    );
  const withNameOrSelf = (command: Command): Command =>
    withAuditLogging(command)
      .argument("[name]", "the worker")
      .addOption(
        new Option(
          "--self",
          "act on this host, at its shutdown or boot; this never cancels an operator's drain",
        ).conflicts("region"),
      )
      .addOption(
        new Option("--agent <url>", "with --self: this host's agent, as a URL or unix:/PATH").implies({ self: true }),
      );
  add("list", "list the workers, and whether their machines get traffic")
    .option("--all", "also list workers that are gone and have no rows")
    .action(list);
  withDryRunAndForce(
    withWait(withNameOrSelf(add("drain", "stop traffic to a worker by taking its machines out of all endpoint lists"))),
    "skip the countdown on a terminal",
  ).action(drain);
  withNameOrSelf(add("resume", "send traffic to a drained or removed worker again"))
    .addOption(
      new Option(
        "--adopt",
        "instead of resuming, let the worker take over the machines of the former host that had its name",
      ).conflicts("self"),
    )
    .action(resume);
  addRelease(add("release", "release a lease that your scheduler holds on a worker, without deleting rows"));
  addRemove(
    add("remove", "evict a worker or a router and delete its rows; with --revoke, also revoke its certificate"),
  );
  withAuditLogging(withCommon(withRegion(workers.command("auto-remove"))))
    .description("set how long a worker may be unreachable before its region removes it")
    .argument("<time>", "a duration from 1m to 365d, such as 10m, or `never`")
    .action(passRegionTo(autoRemove));
}

async function autoRemove(region: string, time: string, options: CommonOptions): Promise<void> {
  const seconds = parseAwaySeconds(time);
  const agent = await wellConnectedAgent(await loadFleet(options), region);
  const state = await agent.call(API.setAutoRemove, { body: { after_seconds: seconds } });
  const what = seconds === null ? "keeps workers that stay away" : `removes workers that stay away for ${seconds} s`;
  print(options.output, state, () => `${region} ${what}\n`);
}

/** Parses how long a worker may stay away. Returns null for an unlimited time, as the API expects. */
function parseAwaySeconds(time: string): number | null {
  const awayMs = durationMs(time) ?? 0;
  if (time === "never" || awayMs === Infinity) return null;
  if (awayMs >= AWAY_MS_MIN && awayMs <= AWAY_MS_MAX) return Math.ceil(awayMs / 1000);
  throw new AppError("bad-request", "the time must be from 1m to 365d, or `never`", {
    hint: "A shorter time would remove a worker whose agent is only restarted.",
  });
}
