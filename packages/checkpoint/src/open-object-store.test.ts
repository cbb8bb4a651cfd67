/** A store's URL means what it says. Opening one makes no request. */
import { expect, test } from "vitest";
import { openObjectStore } from "./open-object-store.ts";

test.each([
  [
    "s3://minio.internal:9000/backups/patina",
    "s3://backups/patina?endpoint=https://minio.internal:9000",
    "bucket minio.internal, under backups/patina/, at Amazon",
  ],
  [
    "s3://backups/team#1?endpoint=http://127.0.0.1",
    "write s3://backups/team",
    "bucket backups, under team/, at Amazon",
  ],
  ["s3://backups?region=a&region=b", "write s3://backups?region=b", "bucket backups at Amazon"],
  ["file:///a#1", "file:///a%231", "/a;"],
  ["file:///a?b/c", "file:///a%3Fb/c", "/a;"],
])("%s is refused with the remedy and the place that it led to", (url, remedy, place) => {
  for (const text of [remedy, `so far are in ${place}`]) {
    expect(() => openObjectStore(url)).toThrow(
      expect.objectContaining({ code: "object-store", hint: expect.stringContaining(text) }),
    );
  }
});

test("an escaped character is part of the directory's name", () => {
  expect(openObjectStore("file:///a%231").url).toBe("file:///a%231");
});
