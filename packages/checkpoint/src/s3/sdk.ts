/**
 * Loads the AWS SDK on first use. Loading takes a third of a second, and most processes never need it: agents with
 * checkpoints in a directory, and commands that only ask an agent.
 */
import { createRequire } from "node:module";
import type * as S3 from "@aws-sdk/client-s3";

const load = createRequire(import.meta.url);
let sdk: typeof S3 | undefined;

export function s3Sdk(): typeof S3 {
  return (sdk ??= load("@aws-sdk/client-s3") as typeof S3);
}
