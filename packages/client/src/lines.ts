/**
 * Splits a streamed HTTP response into lines. Agents send streams such as watches as one JSON document per line, and a
 * network chunk can end in the middle of a line.
 */

/** Yields the complete lines of each chunk. A final line without a newline is dropped, because it may be truncated. */
export async function* linesOf(response: Response): AsyncGenerator<string[], void, void> {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    // A blank keep-alive line yields an empty array, which still shows that the agent is alive.
    yield lines.filter((line) => line !== "");
  }
}
