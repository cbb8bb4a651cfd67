/**
 * Reports failures that the client keeps retrying, if the application has passed no `onRetry`. It emits a Node process
 * warning, which the application can listen to or silence. Browsers report failed requests themselves.
 */
import type { PatinaError } from "./patina-error.ts";

export function warnOfRetries({ message }: PatinaError): void {
  warn(`a stream keeps trying: ${message}`);
}

export function warn(text: string): void {
  const { process } = globalThis as { process?: { emitWarning?: (text: string, type: string) => void } };
  process?.emitWarning?.(text, "PatinaWarning");
}
