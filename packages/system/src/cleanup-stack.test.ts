/** The order of closing, and its errors. */
import { expect, test } from "vitest";
import { CleanupStack } from "./cleanup-stack.ts";

function threeParts(): { closing: CleanupStack; closed: string[] } {
  const [closing, closed] = [new CleanupStack(), [] as string[]];
  for (const name of ["store", "cluster", "api"]) {
    closing.add(() => {
      closed.push(name);
      if (name === "cluster") throw new Error("the disk is full");
    });
  }
  return { closing, closed };
}

test("everything is closed in reverse order, and the error of one step is thrown at the end", async () => {
  const { closing, closed } = threeParts();
  await expect(closing.closeAll()).rejects.toThrow("the disk is full");
  expect(closed).toEqual(["api", "cluster", "store"]);
  await closing.closeAll();
  expect(closed).toHaveLength(3);
});

test("a failed start throws its own error, not one from closing", async () => {
  const { closing, closed } = threeParts();
  await expect(closing.closeAllAndRethrow(new Error("the port is in use"))).rejects.toThrow("the port is in use");
  expect(closed).toHaveLength(3);
});
