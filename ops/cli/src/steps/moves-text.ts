/**
 * Moving a machine to another region takes writes in both regions, so an interruption or a restore can leave the move
 * half done, or "open". This file formats the result of a search for such moves: those that are now `settled`
 * (completed or cancelled), those still `open`, and the regions that could not be checked (`unread`).
 */
import { printable } from "@patina/base";
import type { MovesFound } from "@patina/operator";
import { pc } from "../colours.ts";

/** The maximum number of lines in each of the three lists. JSON output is complete. */
const SHOWN_MAX = 10;

export function movesText({ settled, open, unread }: MovesFound): string {
  const done = settled.map(({ id, effects }) => [`the move of ${printable(id)} is settled`, ...effects].join(": "));
  const left = open.map(({ id, problem, remedy }) =>
    [pc.red(`the move of ${printable(id)} is open`), printable(`${problem}. ${remedy}`)].join(": "),
  );
  const unknown = unread.map(
    ({ region, reason }) =>
      `moves from and to ${region} are unchecked (${reason.split("\n")[0] ?? ""}). When it answers, run \`patina move --settle\`.`,
  );
  return [done, left, unknown].flatMap(shown).join("");
}

function shown(lines: readonly string[]): string[] {
  const more =
    lines.length > SHOWN_MAX ? [pc.dim(`  and ${lines.length - SHOWN_MAX} more: -o json has all of them`)] : [];
  return [...lines.slice(0, SHOWN_MAX), ...more].map((line) => `${line}\n`);
}
