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
  description = "AMI of a systemd Linux with cloud-init"
  type        = string
  default     = "resolve:ssm:/payments/image"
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
            "aws:ResourceTag/quorumd:volumes" : "payments"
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
            "aws:ResourceTag/quorumd:volumes" : "payments"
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
        "Resource" : "arn:${data.aws_partition.current.partition}:s3:::payments-backups/etcd/*"
      },
      {
        "Sid" : "ListBackups",
        "Effect" : "Allow",
        "Action" : "s3:ListBucket",
        "Resource" : "arn:${data.aws_partition.current.partition}:s3:::payments-backups",
        "Condition" : {
          "StringLike" : {
            "s3:prefix" : "etcd/*"
          }
        }
      },
      {
        "Sid" : "DeleteOldBackups",
        "Effect" : "Allow",
        "Action" : "s3:DeleteObject",
        "Resource" : "arn:${data.aws_partition.current.partition}:s3:::payments-backups/etcd/snapshots/*"
      },
      {
        "Sid" : "EncryptBackups",
        "Effect" : "Allow",
        "Action" : [
          "kms:Decrypt",
          "kms:GenerateDataKey"
        ],
        "Resource" : "arn:aws:kms:eu-central-1:123456789012:key/5678efab"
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
              "arn:${data.aws_partition.current.partition}:s3:::payments-backups",
              "arn:${data.aws_partition.current.partition}:s3:::payments-backups/etcd/*"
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
              "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/payments/ca"
            ]
          }
        }
      },
      {
        "Sid" : "ReadNames",
        "Effect" : "Allow",
        "Action" : "route53:ListResourceRecordSets",
        "Resource" : "arn:${data.aws_partition.current.partition}:route53:::hostedzone/Z0123456789ABCDEFGHIJ"
      },
      {
        "Sid" : "NameForClients",
        "Effect" : "Allow",
        "Action" : "route53:ChangeResourceRecordSets",
        "Resource" : "arn:${data.aws_partition.current.partition}:route53:::hostedzone/Z0123456789ABCDEFGHIJ",
        "Condition" : {
          "ForAllValues:StringEquals" : {
            "route53:ChangeResourceRecordSetsNormalizedRecordNames" : "etcd.payments.example.com",
            "route53:ChangeResourceRecordSetsRecordTypes" : [
              "A",
              "AAAA"
            ],
            "route53:ChangeResourceRecordSetsActions" : "UPSERT"
          }
        }
      },
      {
        "Sid" : "ImageOfNewInstances",
        "Effect" : "Allow",
        "Action" : [
          "ssm:GetParameter",
          "ssm:PutParameter"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/payments/image"
      },
      {
        "Sid" : "ReadCertificateAuthority",
        "Effect" : "Allow",
        "Action" : "ssm:GetParameter",
        "Resource" : "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/payments/ca"
      },
      {
        "Sid" : "CreateCertificateAuthority",
        "Effect" : "Allow",
        "Action" : "ssm:PutParameter",
        "Resource" : "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/payments/ca",
        "Condition" : {
          "StringNotEquals" : {
            "ssm:Overwrite" : "true"
          }
        }
      },
      {
        "Sid" : "EncryptCertificateAuthority",
        "Effect" : "Allow",
        "Action" : [
          "kms:Decrypt",
          "kms:Encrypt",
          "kms:GenerateDataKey"
        ],
        "Resource" : "arn:aws:kms:eu-central-1:123456789012:key/1234abcd"
      },
      {
        "Sid" : "StateOfCertificateAuthority",
        "Effect" : "Allow",
        "Action" : [
          "ssm:GetParameter",
          "ssm:PutParameter"
        ],
        "Resource" : "arn:${data.aws_partition.current.partition}:ssm:${local.quorumd_region}:${data.aws_caller_identity.current.account_id}:parameter/payments/ca-state"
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
    "etcd clients"   = 12379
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
    tags          = { "quorumd:volumes" = "payments" }
  }
  # Metadata contains the role's credentials. So only IMDSv2 is allowed, and containers with their
  # own network cannot read metadata.
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  user_data = base64encode(<<END_OF_USER_DATA
#cloud-config
merge_how: list(append)+dict(no_replace,recurse_list)+str()
write_files:
  - path: /etc/quorumd/install.sh
    owner: root:root
    permissions: "0755"
    content: |
      #!/bin/sh
      # This script runs at every boot. It downloads the binaries of quorumd and etcd if they are not
      # installed yet.
      set -eu
      bin=$${1:-/opt/bin}
      mkdir -p "$bin"
      work=$(mktemp -d "$bin/.install.XXXXXX")
      trap 'rm -rf "$work"' EXIT

      fetch() { # URL FILE
      	case $1 in
      	file://*) cp "$${1#file://}" "$2" ;;
      	*)
      		if command -v curl >/dev/null; then
      			curl --fail --silent --show-error --location --connect-timeout 10 --max-time 600 --output "$2" "$1"
      		else
      			wget -q -O "$2" "$1"
      		fi
      		;;
      	esac
      }

      put() { # FILE NAME
      	if [ -x "$bin/$2" ] && cmp -s "$1" "$bin/$2"; then return; fi
      	chmod 0755 "$1"
      	mv -f "$1" "$bin/$2"
      	if command -v restorecon >/dev/null; then restorecon "$bin" "$bin/$2" || true; fi
      }

      is_installed() { # NAME SHA256
      	[ -n "$2" ] && [ -x "$bin/$1" ] && [ "$(cat "$bin/.$1.sha256" 2>/dev/null)" = "$2" ]
      }

      download() { # NAME URL SHA256
      	fetch "$2" "$work/$1.download" && mkdir "$work/$1.d" || return 1
      	sum=$(sha256sum "$work/$1.download" | cut -d ' ' -f 1)
      	if [ -n "$3" ] && [ "$sum" != "$3" ]; then
      		echo "$${2%%\?*} has SHA-256 $sum, not $3: not installed" >&2
      		return 1
      	fi
      	if [ "$(od -An -N2 -tx1 "$work/$1.download")" = " 1f 8b" ]; then
      		tar -xzf "$work/$1.download" -C "$work/$1.d" --strip-components=1 --no-same-owner
      	else
      		mv "$work/$1.download" "$work/$1.d/$1"
      	fi
      }

      put_all() { # NAME SHA256
      	for tool in etcdctl etcdutl; do
      		if [ -f "$work/$1.d/$tool" ]; then put "$work/$1.d/$tool" "$tool"; fi
      	done
      	put "$work/$1.d/$1" "$1"
      	echo "$2" >"$bin/.$1.sha256"
      }

      install_one() { # NAME URL SHA256
      	if is_installed "$1" "$3"; then return; fi
      	download "$@"
      	put_all "$1" "$3"
      }

      install_one etcd 'https://github.com/etcd-io/etcd/releases/download/v3.6.16/etcd-v3.6.16-linux-amd64.tar.gz' '2222222222222222222222222222222222222222222222222222222222222222'
      install_one quorumd 'https://downloads.example.com/quorumd-1.0?os=linux&arch=amd64' '1111111111111111111111111111111111111111111111111111111111111111'
  - path: /etc/quorumd/quorumd.yaml
    owner: root:root
    permissions: "0644"
    content: |
      # etcd of the payments team; 100% theirs: "quoted", $HOME and 'so'
      cluster: payments
      etcd:
        data_dir: /var/lib/payments/etcd
        client_port: 12379
      lifecycle: {launch_hook: up, terminate_hook: down}
      state_dir: /var/lib/payments-agent
      backup: {url: 's3://payments-backups/etcd', kms_key: 'arn:aws:kms:eu-central-1:123456789012:key/5678efab'}
      endpoint: {name: etcd.payments.example.com, zone: Z0123456789ABCDEFGHIJ}
      image: {parameter: /payments/image}
      certificates: {ca: /payments/ca, kms_key: 'arn:aws:kms:eu-central-1:123456789012:key/1234abcd'}
      etcd.volume: /dev/xvdf
  - path: /etc/needrestart/conf.d/quorumd-unit.conf
    owner: root:root
    permissions: "0644"
    content: |
      push @{$nrconf{blacklist_rc}}, qr(^etcd-member\.service$);
  - path: /etc/sysusers.d/etcd.conf
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/sysusers-etcd.conf.
      u etcd - "etcd" /var/lib/etcd
  - path: /etc/systemd/system/quorumd-install.service
    owner: root:root
    permissions: "0644"
    content: |
      [Unit]
      Description=Download the binaries of quorumd and etcd
      Wants=network-online.target
      After=network-online.target
      Before=quorumd.service etcd-member.service
      StartLimitIntervalSec=0

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStart=/bin/sh /etc/quorumd/install.sh
      ExecStartPost=-/bin/sh -c 'test -w /usr/local || exit 0; mkdir -p /usr/local/lib/systemd/catalog && /opt/bin/quorumd explain --output catalog >/usr/local/lib/systemd/catalog/quorumd.catalog && journalctl --update-catalog'
      Restart=on-failure
      RestartSec=5s

      [Install]
      WantedBy=multi-user.target
  - path: /etc/systemd/system/etcd-member.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/etcd-member.service.

      [Unit]
      Description=etcd member
      Documentation=https://etcd.io/docs/
      Wants=network-online.target
      After=network-online.target
      StartLimitIntervalSec=0

      [Service]
      Type=notify
      TimeoutStartSec=0
      Restart=always
      RestartSec=10s
      TimeoutStopSec=20s
      ExecStart=/opt/bin/etcd
      Environment=ETCD_NAME=%m
      Environment=ETCD_DATA_DIR=/var/lib/etcd
      Environment=HTTP_PROXY= HTTPS_PROXY= http_proxy= https_proxy=
      User=etcd
      Group=etcd
      StateDirectory=etcd
      StateDirectoryMode=0700
      LimitNOFILE=65536
      OOMScoreAdjust=-900
      CPUWeight=500
      IOSchedulingClass=best-effort
      IOSchedulingPriority=0
      UMask=0077
      NoNewPrivileges=yes
      CapabilityBoundingSet=
      ProtectSystem=strict
      ProtectHome=yes
      PrivateTmp=yes
      PrivateDevices=yes
      ProtectClock=yes
      ProtectControlGroups=yes
      ProtectHostname=yes
      ProtectKernelLogs=yes
      ProtectKernelModules=yes
      ProtectKernelTunables=yes
      ProtectProc=invisible
      LockPersonality=yes
      MemoryDenyWriteExecute=yes
      RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
      RestrictNamespaces=yes
      RestrictRealtime=yes
      RestrictSUIDSGID=yes
      SystemCallArchitectures=native
      SystemCallFilter=@system-service

      [Install]
      WantedBy=multi-user.target
  - path: /etc/systemd/system/etcd-member.service.d/10-quorumd-guard.conf
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/10-quorumd-guard.conf.

      [Unit]
      ConditionPathExists=/var/lib/payments-agent/etcd-allowed

      [Service]
      ExecCondition=+/bin/sh -c 'test ! -x /opt/bin/quorumd || /opt/bin/quorumd guard --state-dir /var/lib/payments-agent --data-dir /var/lib/payments/etcd; case $$? in 0|126|127) ;; *) exit 1;; esac'
  - path: /etc/systemd/system/etcd-member.service.d/20-quorumd-data.conf
    owner: root:root
    permissions: "0644"
    content: |
      [Service]
      StateDirectory=
      StateDirectory=payments/etcd
      Environment=ETCD_DATA_DIR=/var/lib/payments/etcd
  - path: /etc/systemd/system/quorumd.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/quorumd.service.

      [Unit]
      Description=quorumd, the agent next to etcd
      Documentation=https://github.com/quorumd/quorumd
      Wants=network-online.target
      After=network-online.target
      StartLimitIntervalSec=0

      [Service]
      Type=notify
      ExecStartPre=-+/bin/mkdir -p -m 0755 /etc/etcd
      ExecStart=/opt/bin/quorumd agent --config /etc/quorumd/quorumd.yaml
      Restart=always
      RestartSec=2
      WatchdogSec=30
      TimeoutStopSec=30
      StateDirectory=quorumd
      StateDirectoryMode=0700
      RuntimeDirectory=quorumd
      RuntimeDirectoryMode=0700
      UMask=0077
      Environment=GOMEMLIMIT=192MiB
      MemoryMax=75%
      OOMPolicy=continue
      TasksMax=128
      OOMScoreAdjust=-800
      NoNewPrivileges=yes
      CapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_CHOWN CAP_FOWNER
      AmbientCapabilities=
      ProtectSystem=strict
      ReadWritePaths=/etc/systemd/system /run/systemd/system /var/lib -/etc/etcd -/etc/ssl/certs
      ProtectHome=yes
      PrivateTmp=yes
      PrivateDevices=yes
      DevicePolicy=closed
      PrivateIPC=yes
      PrivateMounts=yes
      ProtectClock=yes
      ProtectControlGroups=yes
      ProtectHostname=yes
      ProtectKernelLogs=yes
      ProtectKernelModules=yes
      ProtectKernelTunables=yes
      ProtectProc=invisible
      ProcSubset=all
      KeyringMode=private
      LockPersonality=yes
      MemoryDenyWriteExecute=yes
      RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
      RestrictNamespaces=yes
      RestrictRealtime=yes
      RestrictSUIDSGID=yes
      SystemCallArchitectures=native
      SystemCallFilter=@system-service
      SystemCallFilter=~@privileged @resources
      SystemCallFilter=@chown prlimit64 setrlimit setpriority
      SystemCallErrorNumber=EPERM

      [Install]
      WantedBy=multi-user.target
  - path: /etc/systemd/system/quorumd-shutdown.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/quorumd-shutdown.service.

      [Unit]
      Description=quorumd, wait at shutdown until this node has left etcd
      Documentation=https://github.com/quorumd/quorumd
      After=quorumd.service dbus.service network-online.target

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStop=-/opt/bin/quorumd wait-leave --config /etc/quorumd/quorumd.yaml --timeout 90s
      TimeoutStopSec=105
      NoNewPrivileges=yes
      CapabilityBoundingSet=
      ProtectSystem=strict
      ProtectHome=yes
      PrivateTmp=yes
      PrivateDevices=yes
      ProtectClock=yes
      ProtectControlGroups=yes
      ProtectHostname=yes
      ProtectKernelLogs=yes
      ProtectKernelModules=yes
      ProtectKernelTunables=yes
      LockPersonality=yes
      MemoryDenyWriteExecute=yes
      RestrictAddressFamilies=AF_UNIX
      RestrictNamespaces=yes
      RestrictRealtime=yes
      RestrictSUIDSGID=yes
      SystemCallArchitectures=native
      SystemCallFilter=@system-service

      [Install]
      WantedBy=multi-user.target
  - path: /etc/systemd/system/quorumd-doctor.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/quorumd-doctor.service.

      [Unit]
      Description=quorumd, show why this node does not join etcd
      Documentation=https://github.com/quorumd/quorumd
      Wants=network-online.target
      After=quorumd.service network-online.target

      [Service]
      Type=exec
      ExecStart=-/opt/bin/quorumd doctor --config /etc/quorumd/quorumd.yaml --wait 5m
      StandardOutput=journal+console
      StandardError=journal+console
      Nice=19
      NoNewPrivileges=yes
      ProtectSystem=full
      ProtectHome=yes
      PrivateTmp=yes

      [Install]
      WantedBy=multi-user.target
runcmd:
  - - systemd-sysusers
    - /etc/sysusers.d/etcd.conf
  - - systemctl
    - daemon-reload
  - - systemctl
    - enable
    - quorumd-install.service
    - etcd-member.service
    - quorumd.service
    - quorumd-shutdown.service
    - quorumd-doctor.service
  - - systemctl
    - start
    - --no-block
    - quorumd-install.service
    - quorumd.service
    - quorumd-shutdown.service
    - quorumd-doctor.service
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
    name                 = "up"
    lifecycle_transition = "autoscaling:EC2_INSTANCE_LAUNCHING"
    heartbeat_timeout    = 300
    default_result       = "ABANDON"
  }
  initial_lifecycle_hook {
    name                 = "down"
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
  ]
}

output "security_group" {
  value = aws_security_group.etcd.id
}

output "kms_key" {
  description = "The KMS key of the backups and the CA"
  value       = aws_kms_key.quorumd_secrets.arn
}
