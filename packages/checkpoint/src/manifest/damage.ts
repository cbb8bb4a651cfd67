/** Describes a damaged or missing object: its key, what was expected and what was found. */
import { AppError } from "@patina/base";
import { isDamage } from "../store-failure.js";

export interface Finding {
  /** The object's key. */
  readonly object: string;
  readonly problem: "missing" | "damaged";
  readonly expected: string;
  readonly got: string;
}

export function missing(object: string, expected: string): Finding {
  return { object, problem: "missing", expected, got: "nothing" };
}

export function damaged(object: string, expected: string, got: string): Finding {
  return { object, problem: "damaged", expected, got };
}

/** The finding that an error describes. Rethrows errors that are not about damage. */
export function findingOf(error: unknown, object: string): Finding {
  if (!isDamage(error)) throw error;
  const { object: named = object, problem, expected = "the whole object", got = error.message } = error.details;
  if (problem === "missing") return missing(String(named), String(expected));
  return damaged(String(named), String(expected), String(got));
}

/** Names the checkpoint that an error of a restore is about, since a restore reads a chain of them. */
export function damageIn(checkpoint: string, thrown: unknown): unknown {
  if (!isDamage(thrown)) return thrown;
  const { code, message, hint, details } = thrown;
  return new AppError(code, message, {
    cause: thrown,
    ...(hint === undefined ? {} : { hint }),
    details: { ...details, checkpoint },
  });
}

/** The checkpoint that `damageIn` has named. */
export function damagedCheckpoint({ details }: AppError): string | undefined {
  return typeof details["checkpoint"] === "string" ? details["checkpoint"] : undefined;
}

/** Only an operator may choose an older checkpoint in place of a damaged one. */
export function damageError({ object, problem, expected, got }: Finding): AppError {
  return new AppError("checkpoint-damaged", `${object} is ${problem}: expected ${expected}, got ${got}`, {
    hint: "Restore another checkpoint; `patina checkpoint verify` shows which ones are intact.",
    details: { object, problem, expected, got },
  });
}
