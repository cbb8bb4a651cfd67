/** Refuses days that no calendar has. `Date.parse` reads 30 February as a day in March, which would select other data than was meant. */
import { InvalidArgumentError } from "commander";

/** Returns the text, which may also be a checkpoint's id or `latest`. */
export function realDate(text: string): string {
  const day = /^\d{4}-\d\d-\d\d/.exec(text)?.[0];
  if (day === undefined || new Date(day).getUTCDate() === Number(day.slice(-2))) return text;
  throw new InvalidArgumentError(`There is no day ${day}. Write year, month and day, as in 2026-03-01T12:00:00Z.`);
}
