/**
 * Describes a damaged or missing object of a checkpoint: its key, what was expected, and what was found. Verification
 * collects such findings in a list, whereas a restore throws the first one as an error. This file converts between the
 * two forms.
 */
import { AppError } from "@patina/base";
import { isDamage } from "../store-failure.ts";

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

/**
 * Converts an error about damage to a finding, and rethrows any other error. `object` is used if the error names no
 * key.
 */
export function findingOf(error: unknown, object: string): Finding {
  if (!isDamage(error)) throw error;
  const { object: objectKey = object, problem, expected = "the whole object", got = error.message } = error.details;
  if (problem === "missing") return missing(String(objectKey), String(expected));
  return damaged(String(objectKey), String(expected), String(got));
}

/**
 * Adds a checkpoint's id to an error about damage. A restore reads a whole chain, and its caller must know which part
 * failed.
 */
export function attributeDamageTo(checkpoint: string, thrown: unknown): unknown {
  if (!isDamage(thrown)) return thrown;
  const { code, message, hint, details } = thrown;
  return new AppError(code, message, {
    cause: thrown,
    ...(hint === undefined ? {} : { hint }),
    details: { ...details, checkpoint },
  });
}

/** Returns the checkpoint id that `attributeDamageTo` added to the error. */
export function damagedCheckpoint({ details }: AppError): string | undefined {
  return typeof details["checkpoint"] === "string" ? details["checkpoint"] : undefined;
}

/**
 * Converts a finding to an error. The hint leaves the next step to the operator, who alone may choose an older
 * checkpoint.
 */
export function damageError({ object, problem, expected, got }: Finding): AppError {
  return new AppError("checkpoint-damaged", `${object} is ${problem}: expected ${expected}, got ${got}`, {
    hint: "Restore another checkpoint; `patina checkpoint verify` shows which ones are intact.",
    details: { object, problem, expected, got },
  });
}
