/** Describes a damaged or missing object: its key, what was expected and what was found. */
import { AppError, type ErrorCode } from "@patina/base";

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
  if (!(error instanceof AppError)) throw error;
  if (!DAMAGE.has(error.code)) throw error;
  const { object: named = object, problem, expected = "the whole object", got = error.message } = error.details;
  if (problem === "missing") return missing(String(named), String(expected));
  return damaged(String(named), String(expected), String(got));
}

/** Errors that report damage to one object, from this package, the store or the sealing. */
const DAMAGE = new Set<ErrorCode>(["checkpoint-damaged", "object-store-corrupt", "checkpoint-forged"]);

/** Whether a checkpoint is damaged, so that another one can be tried. In a sealed store, a damaged manifest looks forged. */
export function isDamage(thrown: unknown): thrown is AppError {
  return thrown instanceof AppError && (thrown.code === "checkpoint-damaged" || thrown.code === "checkpoint-forged");
}

/** Whether a copy has to take a record's place. A lifecycle rule may archive records, which are written only once. */
export function isUnreadable(thrown: unknown): thrown is AppError {
  return isDamage(thrown) || (thrown instanceof AppError && thrown.code === "object-store-archived");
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
