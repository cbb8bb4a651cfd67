/** Splits an answer into lines. */

/** Yields the lines that arrive together. A last line without its end is left out. */
export async function* linesOf(response: Response): AsyncGenerator<string[], void, void> {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    yield lines.filter((line) => line !== ""); // A keep-alive yields no lines, and shows that the agent is there.
  }
}
