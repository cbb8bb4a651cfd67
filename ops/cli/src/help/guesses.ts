/**
 * Helps users who guess a command that does not exist. For example, `patina cordon` fails with "Did you mean: patina
 * workers drain". A few obvious read-only guesses are run directly, but a command that changes the fleet is only ever
 * suggested.
 */
import type { Command } from "commander";
import { commandsIn, pathOf } from "./command-tree.ts";

/** For each real command, the words that users of other programs are likely to try. */
const GUESSES: Readonly<Record<string, string>> = {
  "apps list": "ls list get ps services service catalog",
  "apps resolve APP": "get machines machine instances endpoints pods lookup",
  "apps explain APP": "describe inspect why show status",
  "workers list": "ls list get show status describe inspect nodes node hosts host servers",
  "workers drain": "cordon maint maintenance",
  "workers resume": "uncordon undrain",
  "workers remove": "rm delete evict leave",
  "checkpoint create": "backup snapshot save",
  "checkpoint list": "backups snapshots",
  status: "top health info doctor regions",
  timeline: "logs log changes audit",
  query: "sql select machines",
  ui: "top web dashboard",
  "fleet init": "install setup",
  "fleet upgrade PACKAGE": "upgrade downgrade",
  dev: "start up",
};
const SHOWN_MAX = 4;
/** Shorter prefixes would match too many commands. */
const PREFIX_CHARS_MIN = 4;

/**
 * Expands unambiguous read-only shorthands: `version` becomes `--version`, and a bare `apps` or `workers` gets `list`.
 */
export function expandShorthands(argv: readonly string[]): string[] {
  const [node = "", script = "", first = "", ...rest] = argv;
  if (first === "version") return [node, script, "--version", ...rest];
  // A command is bare if only options follow it. A request for help must still show the help of the whole group.
  const isBare = rest[0] === undefined || rest[0].startsWith("-");
  const wantsHelp = rest.includes("--help") || rest.includes("-h");
  if (!isBare || wantsHelp) return [...argv];
  return ["apps", "workers"].includes(first) ? [node, script, first, "list", ...rest] : [...argv];
}

/**
 * Adds suggestions to a usage error. Commander's own suggestions compare only the spelling of sibling commands, so it
 * would offer `revoke` for `restore`.
 */
export function withGuess(command: Command, error: string): string {
  const [word = "", next] = command.args;
  if (pathOf(command) === "patina status" && error.startsWith("error: too many arguments"))
    return `error: status describes the whole fleet, and takes no name\nDid you mean:\n  ${withApp("patina apps explain APP", word)}\n  patina workers list`;
  const unknownCommandError = `error: unknown command '${word}'`;
  if (!error.startsWith(unknownCommandError)) return error;
  const suggestions = suggestionsFor(command, word.toLowerCase())
    .slice(0, SHOWN_MAX)
    .map((it) => withApp(it, next));
  const message =
    suggestions.length === 0
      ? error
      : `${unknownCommandError}\nDid you mean:${suggestions.map((it) => `\n  ${it}`).join("")}`;
  return `${message}\n\`${pathOf(command)} --help\` lists the commands.`;
}

/** Fills in the name that the user typed, unless it is a flag or would need quoting. */
function withApp(guess: string, typed = ""): string {
  return /^\w[\w.:-]*$/.test(typed) ? guess.replace("APP", typed) : guess;
}

/**
 * Returns the commands below `command` that `word` may stand for, according to `GUESSES` or to their names. Only if
 * there are none is `word` tried as a prefix.
 */
function suggestionsFor(command: Command, word: string): string[] {
  const descendants = command.commands.flatMap(commandsIn);
  const fromGuesses = Object.entries(GUESSES)
    .filter(([, guesses]) => guesses.split(" ").includes(word))
    .map(([real]) => `patina ${real}`)
    .filter((path) => path.startsWith(`${pathOf(command)} `));
  const fromNames = descendants.filter((it) => spellings(it.name()).includes(word)).map(pathOf);
  const found = [...new Set([...fromGuesses, ...fromNames])];
  if (found.length > 0 || word.length < PREFIX_CHARS_MIN) return found;
  return descendants.filter((it) => it.name().startsWith(word)).map(pathOf);
}

function spellings(name: string): string[] {
  const plural = `${name}s`;
  return name === "list" ? [name, plural, "ls"] : [name, plural];
}
