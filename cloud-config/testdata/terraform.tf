# terraform init && terraform apply

terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.31, < 7.0"
    }
  }
}

variable "name" {
  description = "Name of the group and of its cluster"
  type        = string
  validation {
    condition     = can(regex("^[a-z]([a-z0-9-]{0,24}[a-z0-9])?$", var.name))
    error_message = "The name must be a word of at most 26 lower-case letters, digits and hyphens. For another name, set certificates.ca and backup.url in quorumd.yaml, and generate this file again."
  }
}

variable "size" {
  description = "Number of members, which must be odd. An even number tolerates no more failures than the odd number below it"
  type        = number
  default     = 3
  validation {
    condition     = contains([1, 3, 5, 7], var.size)
    error_message = "The size must be 1, 3, 5 or 7."
  }
}

variable "vpc" {
  description = "VPC of the members"
  type        = string
}

variable "subnets" {
  description = "Subnets in three availability zones, with access to the AWS APIs"
  type        = list(string)
}

variable "image" {
  description = "AMI of Flatcar Container Linux"
  type        = string
}

variable "instance_type" {
  description = "Instance type. etcd needs a disk with fast fsync and a CPU that is not burstable"
  type        = string
  default     = "m7i.large"
}

variable "disk_gib" {
  description = "Size of an encrypted gp3 root volume. Without etcd.volume, it has etcd's data. With 0, the image decides the size and the type"
  type        = number
  default     = 0
}

variable "disk_device" {
  description = "The image's root device. With a wrong name, AWS adds a second volume and reports no error"
  type        = string
  default     = "/dev/xvda"
}

variable "login_session_manager" {
  description = "Whether operators can log in with Session Manager. The image must contain the SSM agent"
  type        = bool
  default     = false
}

variable "login_key_pair" {
  description = "Name of an EC2 key pair for SSH"
  type        = string
  default     = null
}

variable "login_security_groups" {
  description = "Security groups from which operators can reach port 22"
  type        = list(string)
  default     = []
}

variable "create_backup_bucket" {
  description = "Whether to create the bucket for the backups. Use false if an earlier deployment has left it. Do not change it later"
  type        = bool
  default     = true
}

locals {
  # The group may have one instance more than its size, so that a new member can vote before the old one leaves.
  max_size       = var.size + 1
  max_percentage = ceil(100 * (var.size + 1) / var.size)
}

data "aws_partition" "current" {}
data "aws_region" "current" {}
data "aws_caller_identity" "current" {}

locals {
  # Version 5 of the provider has only id, which version 6 deprecates. Terraform does not check a loop's variable in advance.
  quorumd_region = one([for r in [data.aws_region.current] : try(r.region, r.id)])
}

# The backups and the CA need this key. To destroy everything else, first remove it from the state.
resource "aws_kms_key" "quorumd_secrets" {
  description         = "Encrypts the backups and the CA of the etcd cluster ${var.name}"
  enable_key_rotation = true
  lifecycle {
    prevent_destroy = true
  }
}

locals {
  creates_bucket = var.create_backup_bucket
  own_bucket     = "quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}"
}

# Terraform cannot destroy the bucket while it contains backups.
# The agents name a KMS key for each backup.
#trivy:ignore:AWS-0132
resource "aws_s3_bucket" "etcd" {
  count = local.creates_bucket ? 1 : 0

  bucket = local.own_bucket

  # So the key, too, stays while the bucket contains backups.
  depends_on = [aws_kms_key.quorumd_secrets]
}

resource "aws_s3_bucket_public_access_block" "etcd" {
  count = local.creates_bucket ? 1 : 0

  bucket                  = one(aws_s3_bucket.etcd[*].id)
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_policy" "etcd_tls" {
  count = local.creates_bucket ? 1 : 0

  bucket = one(aws_s3_bucket_public_access_block.etcd[*].bucket)
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Sid       = "RequireTLS"
      Effect    = "Deny"
      Principal = "*"
      Action    = "s3:*"
      Resource  = [for end in ["", "/*"] : "${one(aws_s3_bucket.etcd[*].arn)}${end}"]
      Condition = { Bool = { "aws:SecureTransport" = "false" } }
    }]
  })
}

# The nodes can delete and overwrite a backup, but not its old versions.
resource "aws_s3_bucket_versioning" "etcd" {
  count = local.creates_bucket ? 1 : 0

  bucket = one(aws_s3_bucket.etcd[*].id)
  versioning_configuration {
    status = "Enabled"
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "etcd" {
  count = local.creates_bucket ? 1 : 0

  bucket = one(aws_s3_bucket_versioning.etcd[*].bucket)
  # Do not delete the objects below successors/ and clusters/. They record which cluster continues with the
  # data of a backup. Without them, two clusters could continue with the same data.
  rule {
    id     = "old-backups"
    status = "Enabled"
    filter {
      prefix = "backups/snapshots/"
    }
    # No rule deletes a backup by its age, because the newest one of a stopped cluster grows old, too.
    expiration {
      expired_object_delete_marker = true
    }
    noncurrent_version_expiration {
      noncurrent_days = 7
    }
  }
  # The agents delete the old log themselves, because only they know which part a snapshot needs.
  rule {
    id     = "old-log"
    status = "Enabled"
    filter {
      prefix = "backups/log/"
    }
    expiration {
      expired_object_delete_marker = true
    }
    noncurrent_version_expiration {
      noncurrent_days = 7
    }
  }
  rule {
    id     = "uploads-that-were-cut-off"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload {
      days_after_initiation = 2
    }
  }
}

locals {
  quorumd_config = <<END_OF_USER_DATA
certificates.ca: /quorumd/${var.name}/ca
backup.url: s3://quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}/backups
backup.log.every: 10s
backup.log.keep: 7d
backup.compress: true
backup.keep: 8
backup.keep_hourly: 24
backup.keep_daily: 30
backup.kms_key: ${aws_kms_key.quorumd_secrets.arn}
certificates.kms_key: ${aws_kms_key.quorumd_secrets.arn}
etcd.volume: /dev/xvdf
END_OF_USER_DATA
}

resource "aws_iam_role" "etcd" {
  name_prefix = "quorumd-"
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "ec2.amazonaws.com" }
      Action    = "sts:AssumeRole"
    }]
  })
}

resource "aws_iam_role_policy" "etcd" {
  name = "quorumd"
  role = aws_iam_role.etcd.id
  policy = jsonencode({
    "Version" : "2012-10-17",
    "Statement" : [
      {
        "Sid" : "ReadOnlyWhichAWSCannotScope",
        "Effect" : "Allow",
        "Action" : [
          "autoscaling:DescribeAutoScalingGroups",
          "autoscaling:DescribeAutoScalingInstances",
          "autoscaling:DescribeLifecycleHooks",
          "ec2:DescribeImages",
          "ec2:DescribeInstances",
          "ec2:DescribeVolumes"
        ],
        "Resource" : "*",
        "Condition" : {
          "StringEquals" : {
            "aws:RequestedRegion" : "${local.quorumd_region}"
          }
        }
      },
      {
        "Sid" : "HooksOfThisGroup",
        "Effect" : "Allow",
        "Action" : [
          "autoscaling:CompleteLifecycleAction",
          "autoscaling:RecordLifecycleActionHeartbeat"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:autoscaling:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:autoScalingGroup:*:autoScalingGroupName/${var.name}"
      },
      {
        "Sid" : "OneTagOfThisGroup",
        "Effect" : "Allow",
        "Action" : [
          "autoscaling:CreateOrUpdateTags",
          "autoscaling:DeleteTags"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:autoscaling:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:autoScalingGroup:*:autoScalingGroupName/${var.name}",
        "Condition" : {
          "ForAllValues:StringEquals" : {
            "aws:TagKeys" : [
              "quorumd:cluster-id"
            ]
          },
          "Null" : {
            "aws:TagKeys" : "false"
          }
        }
      },
      {
        "Sid" : "OneTagOfThisInstance",
        "Effect" : "Allow",
        "Action" : [
          "ec2:CreateTags"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:ec2:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:instance/*",
        "Condition" : {
          "ForAllValues:StringEquals" : {
            "aws:TagKeys" : [
              "quorumd:member"
            ]
          },
          "Null" : {
            "aws:TagKeys" : "false"
          },
          "StringLike" : {
            "aws:userid" : "*:$${ec2:InstanceID}"
          }
        }
      },
      {
        "Sid" : "VolumesOfThisCluster",
        "Effect" : "Allow",
        "Action" : [
          "ec2:AttachVolume",
          "ec2:DeleteVolume",
          "ec2:DetachVolume",
          "ec2:ModifyInstanceAttribute"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:ec2:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:volume/*",
        "Condition" : {
          "StringEquals" : {
            "aws:ResourceTag/quorumd:volumes" : "${var.name}"
          }
        }
      },
      {
        "Sid" : "OneTagOfTheseVolumes",
        "Effect" : "Allow",
        "Action" : "ec2:CreateTags",
        "Resource" : "arn:${data.aws_partition.current.partition}:ec2:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:volume/*",
        "Condition" : {
          "ForAllValues:StringEquals" : {
            "aws:TagKeys" : [
              "quorumd:data"
            ]
          },
          "Null" : {
            "aws:TagKeys" : "false"
          },
          "StringEquals" : {
            "aws:ResourceTag/quorumd:volumes" : "${var.name}"
          }
        }
      },
      {
        "Sid" : "AttachToThisInstance",
        "Effect" : "Allow",
        "Action" : [
          "ec2:AttachVolume",
          "ec2:DetachVolume"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:ec2:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:instance/*",
        "Condition" : {
          "StringLike" : {
            "aws:userid" : "*:$${ec2:InstanceID}"
          }
        }
      },
      {
        "Sid" : "KeepVolumeOfThisInstance",
        "Effect" : "Allow",
        "Action" : "ec2:ModifyInstanceAttribute",
        "Resource" : "arn:${data.aws_partition.current.partition}:ec2:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:instance/*",
        "Condition" : {
          "StringLike" : {
            "aws:userid" : "*:$${ec2:InstanceID}"
          },
          "StringEqualsIgnoreCaseIfExists" : {
            "ec2:Attribute" : "BlockDeviceMapping"
          }
        }
      },
      {
        "Sid" : "KeyOfAttachedVolume",
        "Effect" : "Allow",
        "Action" : "kms:CreateGrant",
        "Resource" : "arn:${data.aws_partition.current.partition}:kms:${local.quorumd_region}:*:key/*",
        "Condition" : {
          "Bool" : {
            "kms:GrantIsForAWSResource" : "true"
          },
          "StringLike" : {
            "kms:ViaService" : "ec2.${local.quorumd_region}.amazonaws.com"
          }
        }
      },
      {
        "Sid" : "Backups",
        "Effect" : "Allow",
        "Action" : [
          "s3:AbortMultipartUpload",
          "s3:GetObject",
          "s3:PutObject"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:s3:::quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}/backups/*"
      },
      {
        "Sid" : "ListBackups",
        "Effect" : "Allow",
        "Action" : "s3:ListBucket",
        "Resource" : "arn:${data.aws_partition.current.partition}:s3:::quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}"
      },
      {
        "Sid" : "DeleteOldBackups",
        "Effect" : "Allow",
        "Action" : "s3:DeleteObject",
        "Resource" : "arn:${data.aws_partition.current.partition}:s3:::quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}/backups/snapshots/*"
      },
      {
        "Sid" : "DeleteOldLog",
        "Effect" : "Allow",
        "Action" : "s3:DeleteObject",
        "Resource" : "arn:${data.aws_partition.current.partition}:s3:::quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}/backups/log/*"
      },
      {
        "Sid" : "KeyOfThisTemplate",
        "Effect" : "Allow",
        "Action" : [
          "kms:Decrypt",
          "kms:Encrypt",
          "kms:GenerateDataKey"
        ],
        "Resource" : "${aws_kms_key.quorumd_secrets.arn}"
      },
      {
        "Sid" : "BackupsWithEarlierKeys",
        "Effect" : "Allow",
        "Action" : "kms:Decrypt",
        "Resource" : "arn:${data.aws_partition.current.partition}:kms:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:key/*",
        "Condition" : {
          "StringLike" : {
            "kms:EncryptionContext:aws:s3:arn" : [
              "arn:${data.aws_partition.current.partition}:s3:::quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}",
              "arn:${data.aws_partition.current.partition}:s3:::quorumd-${var.name}-${data.aws_caller_identity.current.account_id}-${local.quorumd_region}/backups/*"
            ]
          }
        }
      },
      {
        "Sid" : "SecretsWithEarlierKeys",
        "Effect" : "Allow",
        "Action" : "kms:Decrypt",
        "Resource" : "arn:${data.aws_partition.current.partition}:kms:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:key/*",
        "Condition" : {
          "StringLike" : {
            "kms:EncryptionContext:PARAMETER_ARN" : [
              "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/quorumd/${var.name}/ca"
            ]
          }
        }
      },
      {
        "Sid" : "ReadCertificateAuthority",
        "Effect" : "Allow",
        "Action" : "ssm:GetParameter",
        "Resource" : "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/quorumd/${var.name}/ca"
      },
      {
        "Sid" : "CreateCertificateAuthority",
        "Effect" : "Allow",
        "Action" : "ssm:PutParameter",
        "Resource" : "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/quorumd/${var.name}/ca",
        "Condition" : {
          "StringNotEquals" : {
            "ssm:Overwrite" : "true"
          }
        }
      },
      {
        "Sid" : "StateOfCertificateAuthority",
        "Effect" : "Allow",
        "Action" : [
          "ssm:GetParameter",
          "ssm:PutParameter"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/quorumd/${var.name}/ca-state"
      }
    ]
  })
}

# AWS's policy AmazonSSMManagedInstanceCore would also let the nodes read every SSM parameter.
resource "aws_iam_role_policy" "etcd_session_manager" {
  count = var.login_session_manager ? 1 : 0
  name  = "quorumd-session-manager"
  role  = aws_iam_role.etcd.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Resource = "*"
      Action = [
        "ssmmessages:CreateControlChannel",
        "ssmmessages:CreateDataChannel",
        "ssmmessages:OpenControlChannel",
        "ssmmessages:OpenDataChannel",
      ]
      }, {
      Effect   = "Allow"
      Resource = "arn:${data.aws_partition.current.partition}:ec2:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:instance/*"
      Action   = "ssm:UpdateInstanceInformation"
    }]
  })
}

resource "aws_iam_instance_profile" "etcd" {
  name_prefix = "quorumd-"
  role        = aws_iam_role.etcd.name
}

# Clients of etcd outside this security group need an additional rule.
resource "aws_security_group" "etcd" {
  name_prefix = "quorumd-"
  description = "Traffic between etcd members, and between their agents"
  vpc_id      = var.vpc
}

resource "aws_vpc_security_group_ingress_rule" "etcd" {
  for_each = {
    "etcd clients"   = 2379
    "etcd peers"     = 2380
    "quorumd agents" = 2382
  }
  description                  = each.key
  security_group_id            = aws_security_group.etcd.id
  referenced_security_group_id = aws_security_group.etcd.id
  ip_protocol                  = "tcp"
  from_port                    = each.value
  to_port                      = each.value
}

resource "aws_vpc_security_group_ingress_rule" "etcd_login" {
  count                        = length(var.login_security_groups)
  description                  = "SSH"
  security_group_id            = aws_security_group.etcd.id
  referenced_security_group_id = var.login_security_groups[count.index]
  ip_protocol                  = "tcp"
  from_port                    = 22
  to_port                      = 22
}

resource "aws_vpc_security_group_egress_rule" "etcd" {
  for_each          = { ipv4 = ["0.0.0.0/0", null], ipv6 = [null, "::/0"] }
  security_group_id = aws_security_group.etcd.id
  ip_protocol       = "-1"
  cidr_ipv4         = each.value[0]
  cidr_ipv6         = each.value[1]
}

resource "aws_launch_template" "etcd" {
  name_prefix            = "quorumd-"
  image_id               = var.image
  instance_type          = var.instance_type
  key_name               = var.login_key_pair
  vpc_security_group_ids = [aws_security_group.etcd.id]
  iam_instance_profile {
    arn = aws_iam_instance_profile.etcd.arn
  }
  dynamic "block_device_mappings" {
    for_each = var.disk_gib > 0 ? [var.disk_device] : []
    content {
      device_name = block_device_mappings.value
      ebs {
        volume_type           = "gp3"
        volume_size           = var.disk_gib
        encrypted             = true
        delete_on_termination = true
      }
    }
  }
  dynamic "block_device_mappings" {
    for_each = [{ device = "/dev/xvdf", gib = 20 }]
    content {
      device_name = block_device_mappings.value.device
      ebs {
        volume_type           = "gp3"
        volume_size           = block_device_mappings.value.gib
        encrypted             = true
        delete_on_termination = true
      }
    }
  }
  # The role can change only volumes with this tag. The agent lets etcd's volume outlive its instance.
  tag_specifications {
    resource_type = "volume"
    tags          = { "quorumd:volumes" = var.name }
  }
  # Metadata contains the role's credentials. So only IMDSv2 is allowed, and containers with their
  # own network cannot read metadata.
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  user_data = base64encode(<<END_OF_USER_DATA
{
  "ignition": {
    "version": "3.3.0"
  },
  "storage": {
    "files": [
      {
        "path": "/opt/bin/quorumd",
        "overwrite": true,
        "mode": 493,
        "contents": {
          "source": "https://downloads.example.com/quorumd-1.0?os=linux&arch=amd64",
          "verification": {
            "hash": "sha256-1111111111111111111111111111111111111111111111111111111111111111"
          }
        }
      },
      {
        "path": "/etc/quorumd/quorumd.yaml",
        "overwrite": true,
        "mode": 420,
        "contents": {
          "source": "data:;base64,${base64encode(local.quorumd_config)}"
        }
      }
    ]
  },
  "systemd": {
    "units": [
      {
        "name": "locksmithd.service",
        "mask": true
      },
      {
        "name": "systemd-sysupdate-reboot.service",
        "mask": true
      },
      {
        "name": "systemd-sysupdate-reboot.timer",
        "mask": true
      },
      {
        "name": "quorumd-etcd-image.service",
        "enabled": true,
        "contents": "[Unit]\nDescription=quorumd, download etcd's image\nWants=network-online.target\nAfter=network-online.target docker.service\nStartLimitIntervalSec=0\n\n[Service]\nType=exec\nRemainAfterExit=yes\nExecStart=/usr/bin/timeout 5m /bin/sh -c '/usr/bin/docker image inspect quay.io/coreos/etcd:v3.6.16 >/dev/null 2>&1 || exec /usr/bin/docker pull --quiet quay.io/coreos/etcd:v3.6.16'\nRestart=on-failure\nRestartSec=10s\n\n[Install]\nWantedBy=multi-user.target\n"
      },
      {
        "name": "etcd-member.service",
        "enabled": true,
        "dropins": [
          {
            "name": "10-quorumd-guard.conf",
            "contents": "# The comments of this file are in quorumd's repository, in units/10-quorumd-guard.conf.\n\n[Unit]\nConditionPathExists=/var/lib/quorumd/etcd-allowed\n\n[Service]\nExecCondition=+/bin/sh -c 'test ! -x /opt/bin/quorumd || /opt/bin/quorumd guard --state-dir /var/lib/quorumd --data-dir /var/lib/etcd; case $$? in 0|126|127) ;; *) exit 1;; esac'\n"
          },
          {
            "name": "20-quorumd-image.conf",
            "contents": "[Service]\nEnvironment=ETCD_IMAGE_TAG=v3.6.16\n"
          },
          {
            "name": "20-quorumd-stop.conf",
            "contents": "# The comments of this file are in quorumd's repository, in units/20-quorumd-stop.conf.\n\n[Unit]\nAfter=docker.service\n\n[Service]\nEnvironment=HTTP_PROXY= HTTPS_PROXY= http_proxy= https_proxy=\nExecStartPost=-/usr/bin/timeout 5 /bin/sh -c 'echo -900 >/proc/$$(/usr/bin/docker inspect --format {{.State.Pid}} etcd-member)/oom_score_adj'\nExecStopPost=\nExecStopPost=-/usr/bin/docker stop etcd-member\nExecStopPost=-/usr/bin/docker rm -f etcd-member\nTimeoutStopSec=20s\n"
          }
        ]
      },
      {
        "name": "docker.service",
        "dropins": [
          {
            "name": "20-quorumd-log.conf",
            "contents": "[Service]\nRuntimeDirectory=quorumd-docker\nExecStartPre=-/bin/sh -c '{ env; systemctl show -p ExecStart docker; } | grep -Eqs \"log-(driver|opt)|config-file\" - /etc/docker/daemon.json || echo \"DOCKER_OPTS=$$DOCKER_OPTS --log-opt=max-size=50m --log-opt=max-file=2\" >/run/quorumd-docker/log.env'\nEnvironmentFile=-/run/quorumd-docker/log.env\n"
          }
        ]
      },
      {
        "name": "quorumd.service",
        "enabled": true,
        "contents": "# The comments of this file are in quorumd's repository, in units/quorumd.service.\n\n[Unit]\nDescription=quorumd, the agent next to etcd\nDocumentation=https://github.com/quorumd/quorumd\nWants=network-online.target\nAfter=network-online.target\nStartLimitIntervalSec=0\n\n[Service]\nType=notify\nExecStartPre=-+/bin/mkdir -p -m 0755 /etc/etcd\nExecStart=/opt/bin/quorumd agent --config /etc/quorumd/quorumd.yaml\nRestart=always\nRestartSec=2\nWatchdogSec=30\nTimeoutStopSec=30\nStateDirectory=quorumd\nStateDirectoryMode=0700\nRuntimeDirectory=quorumd\nRuntimeDirectoryMode=0700\nUMask=0077\nEnvironment=GOMEMLIMIT=192MiB\nMemoryMax=75%\nOOMPolicy=continue\nTasksMax=128\nOOMScoreAdjust=-800\nNoNewPrivileges=yes\nCapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_CHOWN CAP_FOWNER\nAmbientCapabilities=\nProtectSystem=strict\nReadWritePaths=/etc/systemd/system /run/systemd/system /var/lib -/etc/etcd -/etc/ssl/certs\nProtectHome=yes\nPrivateTmp=yes\nPrivateDevices=yes\nDevicePolicy=closed\nPrivateIPC=yes\nPrivateMounts=yes\nProtectClock=yes\nProtectControlGroups=yes\nProtectHostname=yes\nProtectKernelLogs=yes\nProtectKernelModules=yes\nProtectKernelTunables=yes\nProtectProc=invisible\nProcSubset=all\nKeyringMode=private\nLockPersonality=yes\nMemoryDenyWriteExecute=yes\nRestrictAddressFamilies=AF_UNIX AF_INET AF_INET6\nRestrictNamespaces=yes\nRestrictRealtime=yes\nRestrictSUIDSGID=yes\nSystemCallArchitectures=native\nSystemCallFilter=@system-service\nSystemCallFilter=~@privileged @resources\nSystemCallFilter=@chown prlimit64 setrlimit setpriority\nSystemCallErrorNumber=EPERM\n\n[Install]\nWantedBy=multi-user.target\n"
      },
      {
        "name": "quorumd-shutdown.service",
        "enabled": true,
        "contents": "# The comments of this file are in quorumd's repository, in units/quorumd-shutdown.service.\n\n[Unit]\nDescription=quorumd, wait at shutdown until this node has left etcd\nDocumentation=https://github.com/quorumd/quorumd\nAfter=quorumd.service dbus.service network-online.target\n\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStop=-/opt/bin/quorumd wait-leave --config /etc/quorumd/quorumd.yaml --timeout 90s\nTimeoutStopSec=105\nNoNewPrivileges=yes\nCapabilityBoundingSet=\nProtectSystem=strict\nProtectHome=yes\nPrivateTmp=yes\nPrivateDevices=yes\nProtectClock=yes\nProtectControlGroups=yes\nProtectHostname=yes\nProtectKernelLogs=yes\nProtectKernelModules=yes\nProtectKernelTunables=yes\nLockPersonality=yes\nMemoryDenyWriteExecute=yes\nRestrictAddressFamilies=AF_UNIX\nRestrictNamespaces=yes\nRestrictRealtime=yes\nRestrictSUIDSGID=yes\nSystemCallArchitectures=native\nSystemCallFilter=@system-service\n\n[Install]\nWantedBy=multi-user.target\n"
      },
      {
        "name": "quorumd-doctor.service",
        "enabled": true,
        "contents": "# The comments of this file are in quorumd's repository, in units/quorumd-doctor.service.\n\n[Unit]\nDescription=quorumd, show why this node does not join etcd\nDocumentation=https://github.com/quorumd/quorumd\nWants=network-online.target\nAfter=quorumd.service network-online.target\n\n[Service]\nType=exec\nExecStart=-/opt/bin/quorumd doctor --config /etc/quorumd/quorumd.yaml --wait 5m\nStandardOutput=journal+console\nStandardError=journal+console\nNice=19\nNoNewPrivileges=yes\nProtectSystem=full\nProtectHome=yes\nPrivateTmp=yes\n\n[Install]\nWantedBy=multi-user.target\n"
      }
    ]
  }
}
END_OF_USER_DATA
  )
}

resource "aws_autoscaling_group" "etcd" {
  name                = var.name
  min_size            = 0 # A minimum of var.size would prevent standby and detaching. Both lower the desired capacity.
  desired_capacity    = var.size
  max_size            = local.max_size
  vpc_zone_identifier = var.subnets
  health_check_type   = "EC2"

  launch_template {
    id      = aws_launch_template.etcd.id
    version = aws_launch_template.etcd.latest_version # With "$Latest", a change of the template would start no instance refresh.
  }

  # An unhealthy instance must end without waiting for its replacement, which cannot join while etcd is down.
  # This overrides the account's setting launchBeforeTerminate. An instance refresh has its own percentages.
  instance_maintenance_policy {
    min_healthy_percentage = 0
    max_healthy_percentage = 100
  }

  # The hooks are inside the group, so that its first instances have them.
  initial_lifecycle_hook {
    name                 = "quorumd-launch"
    lifecycle_transition = "autoscaling:EC2_INSTANCE_LAUNCHING"
    heartbeat_timeout    = 300
    default_result       = "ABANDON"
  }
  initial_lifecycle_hook {
    name                 = "quorumd-terminate"
    lifecycle_transition = "autoscaling:EC2_INSTANCE_TERMINATING"
    heartbeat_timeout    = 300
    default_result       = "ABANDON"
  }

  instance_refresh {
    strategy = "Rolling"
    preferences {
      min_healthy_percentage = 100
      max_healthy_percentage = local.max_percentage
      instance_warmup        = 0
      skip_matching          = substr(var.image, 0, 12) != "resolve:ssm:" # AWS refuses it with an image from a parameter.
    }
  }

  # Tag blocks apply only when the group is created. To add or change a tag later, use the resource
  # aws_autoscaling_group_tag, or the command "aws autoscaling create-or-update-tags".
  tag {
    key                 = "Name"
    value               = var.name
    propagate_at_launch = true
  }

  # The members leave one after another, which takes longer than the default timeout.
  timeouts {
    delete = "60m"
  }
  lifecycle {
    # Terraform must not destroy the group and its data.
    prevent_destroy = true
    # initial_lifecycle_hook: otherwise Terraform replaces the group if a hook changes.
    # tag: otherwise Terraform deletes quorumd:cluster-id, in which the agents save the cluster's id.
    ignore_changes = [initial_lifecycle_hook, tag]
    precondition {
      condition     = !can(regex("^(c[134]|cc[12]|cg1|cr1|d2|f1|g[23]|g3s|h1|hi1|hs1|i[23]|m[1-4]|p[23]|r[34]|t[12]|x1|x1e)[.](nano|micro|small|medium|[0-9]*x?large)$", var.instance_type))
      error_message = "instance_type must be a type with Nitro, because the agent finds etcd's volume by NVMe."
    }
    # A block in an override file replaces all blocks of its type.
    precondition {
      condition = (
        contains(aws_launch_template.etcd.block_device_mappings[*].device_name, "/dev/xvdf") &&
        anytrue([for s in aws_launch_template.etcd.tag_specifications : s.resource_type == "volume" && can(s.tags["quorumd:volumes"])])
      )
      error_message = "The launch template lacks the volume /dev/xvdf or the tag quorumd:volumes, so no instance could join. Copy their blocks to your override file, or set etcd.volume to \"\" in quorumd.yaml, and generate this file again."
    }
  }

  # The first members must reach each other and AWS.
  depends_on = [
    aws_iam_role_policy.etcd,
    aws_iam_role_policy.etcd_session_manager,
    aws_vpc_security_group_ingress_rule.etcd,
    aws_vpc_security_group_egress_rule.etcd,
    aws_s3_bucket_versioning.etcd,
  ]
}

output "security_group" {
  value = aws_security_group.etcd.id
}

output "kms_key" {
  description = "The KMS key of the backups and the CA"
  value       = aws_kms_key.quorumd_secrets.arn
}
