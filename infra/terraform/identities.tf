# The policies for everything at `prefix`, including the store that a new fleet keeps there for each cluster. A cluster
# with its own credentials gets its policies from clusters.tf.
#
# The writer policy lets agents read and write but not delete, so a compromised agent cannot destroy the checkpoints.
# The pruner policy allows deletion, but limits writes to the lists of objects to delete and one test object.
resource "aws_iam_policy" "writer" {
  name_prefix = "patina-checkpoint-writer-"
  policy      = data.aws_iam_policy_document.writer.json
}

resource "aws_iam_policy" "pruner" {
  name_prefix = "patina-checkpoint-pruner-"
  policy      = data.aws_iam_policy_document.pruner.json
}

data "aws_iam_policy_document" "writer" {
  source_policy_documents = [data.aws_iam_policy_document.list.json]

  statement {
    sid       = "WriteAndRead"
    actions   = ["s3:PutObject", "s3:GetObject"]
    resources = ["${aws_s3_bucket.checkpoints.arn}/${var.prefix}/*"]
  }

  # Lets `patina checkpoint doctor` inspect the bucket's settings.
  statement {
    sid       = "SeeSettings"
    actions   = ["s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration", "s3:GetLifecycleConfiguration"]
    resources = [aws_s3_bucket.checkpoints.arn]
  }
}

data "aws_iam_policy_document" "pruner" {
  source_policy_documents = [data.aws_iam_policy_document.list.json]

  statement {
    sid       = "ReadAndDelete"
    actions   = ["s3:GetObject", "s3:DeleteObject"]
    resources = ["${aws_s3_bucket.checkpoints.arn}/${var.prefix}/*"]
  }

  statement {
    sid       = "Mark"
    actions   = ["s3:PutObject"]
    resources = [
      "${aws_s3_bucket.checkpoints.arn}/${var.prefix}/v1/*/trash/*",
      # Patina writes this object to test whether the store rejects overwrites.
      "${aws_s3_bucket.checkpoints.arn}/${var.prefix}/.create-only",
      "${aws_s3_bucket.checkpoints.arn}/${var.prefix}/by-cluster/*/v1/*/trash/*",
      "${aws_s3_bucket.checkpoints.arn}/${var.prefix}/by-cluster/*/.create-only",
    ]
  }
}

# Without the permission to list the bucket, a request for a missing object gets status 403 instead of 404.
data "aws_iam_policy_document" "list" {
  statement {
    sid       = "List"
    actions   = ["s3:ListBucket"]
    resources = [aws_s3_bucket.checkpoints.arn]

    condition {
      test     = "StringLike"
      variable = "s3:prefix"
      values   = ["${var.prefix}/*"]
    }
  }
}
