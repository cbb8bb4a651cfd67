/** The file of `--credentials` yields exactly the key that its author meant, or is rejected. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readCredentialsFile } from "./own-stores.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-credentials-"));
afterAll(() => rmSync(dir, { recursive: true }));

function read(text: string) {
  writeFileSync(join(dir, "fra.env"), text);
  return readCredentialsFile(join(dir, "fra.env"));
}

test.each([
  "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/b+c=\nAWS_SESSION_TOKEN=\n",
  `\uFEFF# fra\r\nexport AWS_ACCESS_KEY_ID="id" # new\r\nexport AWS_SECRET_ACCESS_KEY='a/b+c='`,
  "[fra]\naws_access_key_id = id\naws_secret_access_key = a/b+c=\n",
])("%j is read", (text) => {
  expect(read(text)).toEqual({ accessKeyId: "id", secretAccessKey: "a/b+c=" });
});

test.each([
  ["AWS_SECRET_ACCESS_KEY=$(pass hidden)", "shell syntax"],
  ['AWS_SECRET_ACCESS_KEY="$hidden"', "shell syntax"],
  ['AWS_SECRET_ACCESS_KEY="hidden";', "shell syntax"],
  ["AWS_SECRET_ACCESS_KEY=…", "placeholder"],
  ["aws_access_key_id=hidden", "set twice"],
  ["hidden", "not part of an access key"],
])("the second line %j is rejected without being quoted", (line, reason) => {
  expect(() => read(`AWS_ACCESS_KEY_ID=id\n${line}`)).toThrow(new RegExp(`^(?!.*hidden).*fra.env:2: .*${reason}`));
});
