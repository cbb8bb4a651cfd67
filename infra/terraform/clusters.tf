# Gives each cluster its own store in the bucket, with policies that cover no other store. They are the policies that
# `patina checkpoint policy` prints for the roles `writer` and `pruner`. Give each cluster's hosts only their own writer
# policy. To move a cluster to a new prefix, add an entry such as `iad-2 = "iad-2"`, and keep both writer policies
# attached until the hosts have their new join bundles. For the store that a new fleet has given a cluster, the entry is
# `iad = "patina/by-cluster/iad"`.
variable "clusters" {
  description = "The key prefix of each cluster's own store, by the cluster's name. No prefix may equal or lie within another, or within `prefix`, except for PREFIX/by-cluster/NAME."
  type        = map(string)
  default     = {}

  validation {
    condition     = alltrue([for prefix in values(var.clusters) : can(regex("^\\w[\\w.-]*(/\\w[\\w.-]*)*$", prefix))])
    error_message = "Use letters, digits, dot, dash and underscore between slashes, and no slash at the ends."
  }
}

locals {
  prefixes = concat([var.prefix], values(var.clusters))
}

resource "aws_iam_policy" "cluster_writer" {
  for_each    = var.clusters
  name_prefix = "patina-${each.key}-writer-"
  policy      = templatefile("${path.module}/policies/writer.json", { bucket = aws_s3_bucket.checkpoints.arn, prefix = each.value })

  lifecycle {
    precondition {
      condition     = length([for other in local.prefixes : other if startswith("${each.value}/", "${other}/")]) == (each.value == "${var.prefix}/by-cluster/${each.key}" ? 2 : 1)
      error_message = "The prefix of ${each.key} equals or lies within that of another store, whose credentials could reach it. Choose a separate prefix."
    }
  }
}

resource "aws_iam_policy" "cluster_pruner" {
  for_each    = var.clusters
  name_prefix = "patina-${each.key}-pruner-"
  policy      = templatefile("${path.module}/policies/pruner.json", { bucket = aws_s3_bucket.checkpoints.arn, prefix = each.value })
}

output "clusters" {
  description = "The `store`, `writer_policy` and `pruner_policy` of each cluster. Give a cluster's agents only their own writer policy."
  value = {
    for name, prefix in var.clusters : name => {
      store         = "s3://${aws_s3_bucket.checkpoints.bucket}/${prefix}?region=${aws_s3_bucket.checkpoints.region}"
      writer_policy = aws_iam_policy.cluster_writer[name].arn
      pruner_policy = aws_iam_policy.cluster_pruner[name].arn
    }
  }
}
