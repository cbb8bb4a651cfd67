# Creates a bucket for checkpoints and two access policies, in the provider's account and region.
terraform {
  required_version = ">= 1.5"
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.40"
    }
  }
}

variable "bucket" {
  description = "The bucket's name. The bucket is created, and never deleted while it has objects."
  type        = string
}

variable "prefix" {
  description = "The folder for checkpoints: the path in the store's URL, without slashes at its ends."
  type        = string
  default     = "patina"

  validation {
    condition     = can(regex("^[A-Za-z0-9_][A-Za-z0-9._/-]*[A-Za-z0-9_]$", var.prefix))
    error_message = "Use letters, digits, dot, dash and underscore between slashes, and no slash at the ends."
  }
}

variable "undelete_days" {
  description = "Days for which deleted objects can be recovered."
  type        = number
  default     = 30
}

output "store" {
  description = "The value for `patina fleet init --checkpoints`, or for `store` in the section [checkpoint]."
  value       = "s3://${aws_s3_bucket.checkpoints.bucket}/${var.prefix}?region=${aws_s3_bucket.checkpoints.region}"
}

output "retention" {
  description = "The value for `patina fleet init --retention`. Agents may not delete, so run `patina checkpoint prune --yes` daily as the pruner."
  value       = "none"
}

output "writer_policy" {
  description = "Attach it to the role of every agent, and of operators who restore."
  value       = aws_iam_policy.writer.arn
}

output "pruner_policy" {
  description = "Attach it to the identity that runs `patina checkpoint prune`, and to no agent's role."
  value       = aws_iam_policy.pruner.arn
}
