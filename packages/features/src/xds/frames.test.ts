/** Requests that arrive in pieces, or cannot be read. */
import { expect, test } from "vitest";
import { framed, FrameReader } from "./frames.ts";
import { decodeRequest } from "./messages.ts";

test("messages are the same wherever the stream is cut", () => {
  const texts = ["first", "", "the third"];
  const bytes = Buffer.concat(texts.map((text) => framed(Buffer.from(text))));
  for (let size = 1; size <= bytes.length; size++) {
    const [reader, read] = [new FrameReader(), [] as Buffer[]];
    for (let at = 0; at < bytes.length; at += size) read.push(...reader.take(bytes.subarray(at, at + size)));
    expect(read.map(String)).toEqual(texts);
  }
});

test("compressed and damaged requests are refused", () => {
  expect(() => new FrameReader().take(Buffer.from([1, 0, 0, 0, 0]))).toThrow("compressed");
  expect(() => decodeRequest(Buffer.from([0x12, 0x7f, 1]))).toThrow("not a valid DiscoveryRequest");
});
