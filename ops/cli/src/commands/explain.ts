/**
 * Implements `patina apps explain APP`, which shows whether an app has endpoints, why not, what has changed, and what
 * to run next. It gathers facts from the fleet, draws conclusions from them, and prints both.
 */
import { EXIT } from "@patina/base";
import { systemNow } from "@patina/system";
import type { Command, CommandOptions } from "commander";
import { print } from "../output.js";
import { adviseOn } from "./explain-advice.js";
import { gatherFacts } from "./explain-facts.js";
import { CHANGES_SHOWN, explainText, type Layout } from "./explain-text.js";
import { type CommonOptions, loadFleetForReading, withCommon } from "./options.js";
import { addFleetFlagInText, addFleetFlag } from "./suggestions.js";

export function addExplain(parent: Command, options?: CommandOptions): void {
  withCommon(
    parent
      .command("explain", options)
      .description("show an app's endpoints, what has changed, and what to do if it is down")
      .argument("<app>"),
  )
    .option(
      "--near <place>",
      "show the result for a client in this region, or at `lat,lon` (default: the router's location)",
    )
    .option("--tag <tag>", "show the result for a client that filters by this tag")
    .option("--verbose", "show more machines, and the app's path through the global index")
    .action(explain);
}

async function explain(app: string, options: CommonOptions & Layout): Promise<void> {
  const facts = await gatherFacts(await loadFleetForReading(options), app, options);
  const nowMs = systemNow().wallMs;
  const { next, ...conclusions } = adviseOn(facts, nowMs, options.tag);
  const advice = {
    ...conclusions,
    // Each next step has a command, and its text may quote more commands. Add the user's `--fleet` or `--addr` to all
    // of these commands, so that they reach the same fleet as this command did.
    next: next.map(({ advice: text, command }) => ({
      advice: addFleetFlagInText(text, options),
      ...(command !== undefined && { command: addFleetFlag(command, options) }),
    })),
  };
  // The JSON output has only the latest changes of the history.
  const { changes, more } = facts.history;
  const latest = { changes: changes.slice(0, CHANGES_SHOWN), more: more || changes.length > CHANGES_SHOWN };
  const json = { ...facts, history: { ...facts.history, ...latest }, ...advice };
  print(options.output, json, () => explainText(facts, advice, options, nowMs));
  // The exit status follows the plain lookup. An `absent` app exists nowhere, while an `unknown` app may exist in a
  // region that is unreachable.
  if (facts.verdict.result === "absent") process.exitCode = EXIT.absent;
  if (facts.verdict.result === "unknown") process.exitCode = EXIT.unreachable;
}
