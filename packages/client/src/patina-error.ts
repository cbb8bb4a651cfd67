/**
 * The error that the client throws, both for an agent's error response and for a failure to reach an agent.
 * Applications should match on `code`, whose meaning never changes, rather than on the message.
 */
export class PatinaError extends Error {
  readonly code: string;
  /** The HTTP status; 0 if no agent answered. */
  readonly status: number;
  readonly hint: string | undefined;

  /** For an agent's error response, `cause` is the whole parsed body. */
  constructor(
    code: string,
    message: string,
    { status = 0, hint, cause }: { status?: number; hint?: string | undefined; cause?: unknown } = {},
  ) {
    super(message, cause === undefined ? {} : { cause });
    this.name = "PatinaError";
    this.code = code;
    this.status = status;
    this.hint = hint;
  }

  /** True if the same request may succeed later, or at another agent. */
  get retryable(): boolean {
    if (this.code === "outcome-unknown") return false;
    return this.status === 0 || this.status === 429 || this.status >= 502;
  }
}

/**
 * Builds an error from a response body, which is normally a problem document (RFC 9457). Any other body gets the code
 * `http`.
 */
export function errorOf(status: number, text: string): PatinaError {
  let problem: { code?: string; detail?: string; hint?: string } | null | undefined;
  try {
    problem = JSON.parse(text) as typeof problem;
  } catch {
    // A proxy answered in the agent's place.
  }
  const { code = "http", detail = `status ${status}`, hint } = problem ?? {};
  return new PatinaError(code, detail, { status, hint, cause: problem });
}
