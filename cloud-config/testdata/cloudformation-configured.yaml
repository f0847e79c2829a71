# aws cloudformation deploy --capabilities CAPABILITY_IAM --template-file ...
AWSTemplateFormatVersion: "2010-09-09"
Description: An etcd cluster in an Auto Scaling group, managed by quorumd
Parameters:
  ClusterName:
    Type: String
    Description: Name of the group and of its cluster. DO NOT CHANGE IT LATER, because another name creates another group
    AllowedPattern: ^[ -#%-)+-9;->@-~\xa1-\xff]{1,255}$
  Size:
    Type: String
    Description: Number of members, which must be odd. An even number tolerates no more failures than the odd number below it
    Default: "3"
    AllowedValues:
      - "1"
      - "3"
      - "5"
      - "7"
  Vpc:
    Type: AWS::EC2::VPC::Id
    Description: VPC of the members
  Subnets:
    Type: List<AWS::EC2::Subnet::Id>
    Description: Subnets in three availability zones, so that etcd survives the loss of one. They need access to the AWS APIs
  InstanceType:
    Type: String
    Description: Instance type. etcd needs a disk with fast fsync and a CPU that is not burstable
    Default: m7i.large
    AllowedPattern: ^(?!(c[134]|cc[12]|cg1|cr1|d2|f1|g[23]|g3s|h1|hi1|hs1|i[23]|m[1-4]|p[23]|r[34]|t[12]|x1|x1e)[.](nano|micro|small|medium|[0-9]*x?large)$).+$
    ConstraintDescription: must be a type with Nitro, because the agent finds etcd's volume by NVMe
  SecurityGroupDescription:
    Type: String
    Description: In an update, this must be the description that the members' security group has. Another text replaces the security group, and new members cannot reach the old ones
    Default: Traffic between etcd members, and between their agents
    AllowedValues:
      - Traffic between etcd members, and between their agents
      - etcd members and their agents, between themselves
  DiskSize:
    Type: String
    Description: GiB of an encrypted gp3 root volume. Without etcd.volume, it has etcd's data. With 0, the image decides the size and the type
    Default: "0"
    AllowedPattern: ^(0|[1-9][0-9]*)$
  DiskDevice:
    Type: String
    Description: The image's root device. With a wrong name, AWS adds a second volume and reports no error
    Default: /dev/xvda
  SessionManager:
    Type: String
    Description: Whether operators can log in with Session Manager. The image must contain the SSM agent
    Default: "false"
    AllowedValues:
      - "true"
      - "false"
  KeyPair:
    Type: String
    Description: Name of an EC2 key pair for SSH, or empty
    Default: ""
  LoginSecurityGroup:
    Type: String
    Description: Security group from which operators can reach port 22, or empty
    Default: ""
  CreateBackupBucket:
    Type: String
    Description: Whether to create the bucket that backup.url names. Use false if the bucket already exists
    Default: "true"
    AllowedValues:
      - "true"
      - "false"
# Surge is the largest number of instances: one more than the size, so that a new member can
# vote before the old one leaves. Percent is the same number in percent of the size.
Mappings:
  Sizes:
    "1":
      Surge: 2
      Percent: 200
    "3":
      Surge: 4
      Percent: 134
    "5":
      Surge: 6
      Percent: 120
    "7":
      Surge: 8
      Percent: 115
Conditions:
  HasDisk:
    Fn::Not:
      - Fn::Equals:
          - Ref: DiskSize
          - "0"
  HasSessionManager:
    Fn::Equals:
      - Ref: SessionManager
      - "true"
  HasKeyPair:
    Fn::Not:
      - Fn::Equals:
          - Ref: KeyPair
          - ""
  HasLoginSecurityGroup:
    Fn::Not:
      - Fn::Equals:
          - Ref: LoginSecurityGroup
          - ""
  HasNewBucket:
    Fn::Equals:
      - Ref: CreateBackupBucket
      - "true"
Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal:
              Service: ec2.amazonaws.com
            Action: sts:AssumeRole
      # The policy contains ClusterName instead of a reference to the group. A reference would be
      # circular, because the group needs the launch template, and the launch template needs this role.
      Policies:
        - PolicyName: quorumd
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - # AWS cannot limit these actions to a resource. They can read all groups and instances of
                # the region. They also list its volumes.
                Sid: ReadOnlyWhichAWSCannotScope
                Effect: Allow
                Action:
                  - autoscaling:DescribeAutoScalingGroups
                  - autoscaling:DescribeAutoScalingInstances
                  - autoscaling:DescribeLifecycleHooks
                  - ec2:DescribeImages
                  - ec2:DescribeInstances
                  - ec2:DescribeVolumes
                Resource: '*'
                Condition:
                  StringEquals:
                    aws:RequestedRegion:
                      Ref: AWS::Region
              - # AWS can limit these actions to the group, but not to the calling instance.
                Sid: HooksOfThisGroup
                Effect: Allow
                Action:
                  - autoscaling:CompleteLifecycleAction
                  - autoscaling:RecordLifecycleActionHeartbeat
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:autoscaling:${AWS::Region}:${AWS::AccountId}:autoScalingGroup:*:autoScalingGroupName/${ClusterName}
              - Sid: OneTagOfThisGroup
                Effect: Allow
                Action:
                  - autoscaling:CreateOrUpdateTags
                  - autoscaling:DeleteTags
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:autoscaling:${AWS::Region}:${AWS::AccountId}:autoScalingGroup:*:autoScalingGroupName/${ClusterName}
                Condition:
                  ForAllValues:StringEquals:
                    aws:TagKeys:
                      - quorumd:cluster-id
                  # ForAllValues also matches a request without tags. This condition rejects such a request.
                  "Null":
                    aws:TagKeys: "false"
              - Sid: OneTagOfThisInstance
                Effect: Allow
                Action:
                  - ec2:CreateTags
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:instance/*
                Condition:
                  ForAllValues:StringEquals:
                    aws:TagKeys:
                      - quorumd:member
                  # ForAllValues also matches a request without tags. This condition rejects such a request.
                  "Null":
                    aws:TagKeys: "false"
                  # aws:userid ends in the id of the calling instance, so an instance can change only itself.
                  StringLike:
                    aws:userid: '*:${ec2:InstanceID}'
              - Sid: VolumesOfThisCluster
                Effect: Allow
                Action:
                  - ec2:AttachVolume
                  - ec2:DeleteVolume
                  - ec2:DetachVolume
                  - ec2:ModifyInstanceAttribute
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition:
                  StringEquals:
                    aws:ResourceTag/quorumd:volumes: payments
              - Sid: OneTagOfTheseVolumes
                Effect: Allow
                Action: ec2:CreateTags
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition:
                  ForAllValues:StringEquals:
                    aws:TagKeys:
                      - quorumd:data
                  # ForAllValues also matches a request without tags. This condition rejects such a request.
                  "Null":
                    aws:TagKeys: "false"
                  StringEquals:
                    aws:ResourceTag/quorumd:volumes: payments
              - Sid: AttachToThisInstance
                Effect: Allow
                Action:
                  - ec2:AttachVolume
                  - ec2:DetachVolume
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:instance/*
                Condition:
                  # aws:userid ends in the id of the calling instance, so an instance can change only itself.
                  StringLike:
                    aws:userid: '*:${ec2:InstanceID}'
              - Sid: KeepVolumeOfThisInstance
                Effect: Allow
                Action: ec2:ModifyInstanceAttribute
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:instance/*
                Condition:
                  # aws:userid ends in the id of the calling instance, so an instance can change only itself.
                  StringLike:
                    aws:userid: '*:${ec2:InstanceID}'
                  # AWS promises this key only for attributes with one value, such as the user data.
                  StringEqualsIgnoreCaseIfExists:
                    ec2:Attribute: BlockDeviceMapping
              - Sid: KeyOfAttachedVolume
                Effect: Allow
                Action: kms:CreateGrant
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:kms:${AWS::Region}:*:key/*
                Condition:
                  # Only EC2 can use this statement, when a node attaches a volume with a customer managed key.
                  Bool:
                    kms:GrantIsForAWSResource: "true"
                  StringLike:
                    kms:ViaService:
                      Fn::Sub: ec2.${AWS::Region}.amazonaws.com
              - Sid: Backups
                Effect: Allow
                Action:
                  - s3:AbortMultipartUpload
                  - s3:GetObject
                  - s3:PutObject
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:s3:::payments-backups/etcd/*
              - Sid: ListBackups
                Effect: Allow
                Action: s3:ListBucket
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:s3:::payments-backups
                Condition:
                  StringLike:
                    s3:prefix: etcd/*
              - Sid: DeleteOldBackups
                Effect: Allow
                Action: s3:DeleteObject
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:s3:::payments-backups/etcd/snapshots/*
              - Sid: EncryptBackups
                Effect: Allow
                Action:
                  - kms:Decrypt
                  - kms:GenerateDataKey
                Resource: arn:aws:kms:eu-central-1:123456789012:key/5678efab
              - Sid: KeyOfThisTemplate
                Effect: Allow
                Action:
                  - kms:Decrypt
                  - kms:Encrypt
                  - kms:GenerateDataKey
                Resource:
                  Fn::GetAtt:
                    - SecretsKey
                    - Arn
              - Sid: BackupsWithEarlierKeys
                Effect: Allow
                Action: kms:Decrypt
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:kms:${AWS::Region}:${AWS::AccountId}:key/*
                Condition:
                  StringLike:
                    kms:EncryptionContext:aws:s3:arn:
                      - Fn::Sub: arn:${AWS::Partition}:s3:::payments-backups
                      - Fn::Sub: arn:${AWS::Partition}:s3:::payments-backups/etcd/*
              - Sid: SecretsWithEarlierKeys
                Effect: Allow
                Action: kms:Decrypt
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:kms:${AWS::Region}:${AWS::AccountId}:key/*
                Condition:
                  StringLike:
                    kms:EncryptionContext:PARAMETER_ARN:
                      - Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/payments/ca
              - Sid: ReadNames
                Effect: Allow
                Action: route53:ListResourceRecordSets
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:route53:::hostedzone/Z0123456789ABCDEFGHIJ
              - Sid: NameForClients
                Effect: Allow
                Action: route53:ChangeResourceRecordSets
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:route53:::hostedzone/Z0123456789ABCDEFGHIJ
                Condition:
                  ForAllValues:StringEquals:
                    route53:ChangeResourceRecordSetsNormalizedRecordNames: etcd.payments.example.com
                    route53:ChangeResourceRecordSetsRecordTypes:
                      - A
                      - AAAA
                    route53:ChangeResourceRecordSetsActions: UPSERT
              - Sid: ImageOfNewInstances
                Effect: Allow
                Action:
                  - ssm:GetParameter
                  - ssm:PutParameter
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/payments/image
              - Sid: ReadCertificateAuthority
                Effect: Allow
                Action: ssm:GetParameter
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/payments/ca
              - Sid: CreateCertificateAuthority
                Effect: Allow
                Action: ssm:PutParameter
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/payments/ca
                Condition:
                  StringNotEquals:
                    ssm:Overwrite: "true"
              - Sid: EncryptCertificateAuthority
                Effect: Allow
                Action:
                  - kms:Decrypt
                  - kms:Encrypt
                  - kms:GenerateDataKey
                Resource: arn:aws:kms:eu-central-1:123456789012:key/1234abcd
              - Sid: StateOfCertificateAuthority
                Effect: Allow
                Action:
                  - ssm:GetParameter
                  - ssm:PutParameter
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/payments/ca-state
    # The group needs this role, so no instance starts before the bucket is created. If the bucket
    # exists already, nodes could otherwise restore its backup, and the rollback would terminate them.
    Metadata:
      CreatedAfter:
        Fn::If:
          - HasNewBucket
          - Ref: BackupBucket
          - nothing
  InstanceProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles:
        - Ref: Role
  # Clients of etcd outside this security group need an additional rule.
  MembersSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription:
        Ref: SecurityGroupDescription
      VpcId:
        Ref: Vpc
  ClientIngress:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      Description: 'etcd clients: members and agents'
      GroupId:
        Fn::GetAtt:
          - MembersSecurityGroup
          - GroupId
      SourceSecurityGroupId:
        Fn::GetAtt:
          - MembersSecurityGroup
          - GroupId
      IpProtocol: tcp
      FromPort: 12379
      ToPort: 12379
  PeerIngress:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      Description: etcd peers
      GroupId:
        Fn::GetAtt:
          - MembersSecurityGroup
          - GroupId
      SourceSecurityGroupId:
        Fn::GetAtt:
          - MembersSecurityGroup
          - GroupId
      IpProtocol: tcp
      FromPort: 2380
      ToPort: 2380
  AgentIngress:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      Description: quorumd agents, read-only
      GroupId:
        Fn::GetAtt:
          - MembersSecurityGroup
          - GroupId
      SourceSecurityGroupId:
        Fn::GetAtt:
          - MembersSecurityGroup
          - GroupId
      IpProtocol: tcp
      FromPort: 2382
      ToPort: 2382
  SessionManagerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasSessionManager
    Properties:
      PolicyName: quorumd-session-manager
      Roles:
        - Ref: Role
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action:
              - ssmmessages:CreateControlChannel
              - ssmmessages:CreateDataChannel
              - ssmmessages:OpenControlChannel
              - ssmmessages:OpenDataChannel
            Resource: '*'
          - Effect: Allow
            Action: ssm:UpdateInstanceInformation
            Resource:
              Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:instance/*
  LoginIngress:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasLoginSecurityGroup
    Properties:
      Description: SSH
      GroupId:
        Fn::GetAtt:
          - MembersSecurityGroup
          - GroupId
      SourceSecurityGroupId:
        Ref: LoginSecurityGroup
      IpProtocol: tcp
      FromPort: 22
      ToPort: 22
  LaunchTemplate:
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData:
        ImageId: resolve:ssm:/payments/image
        InstanceType:
          Ref: InstanceType
        IamInstanceProfile:
          Arn:
            Fn::GetAtt:
              - InstanceProfile
              - Arn
        SecurityGroupIds:
          - Fn::GetAtt:
              - MembersSecurityGroup
              - GroupId
        KeyName:
          Fn::If:
            - HasKeyPair
            - Ref: KeyPair
            - Ref: AWS::NoValue
        BlockDeviceMappings:
          Fn::If:
            - HasDisk
            - - DeviceName:
                  Ref: DiskDevice
                Ebs:
                  VolumeType: gp3
                  VolumeSize:
                    Ref: DiskSize
                  Encrypted: true
                  DeleteOnTermination: true
              - DeviceName: /dev/xvdf
                Ebs:
                  VolumeType: gp3
                  VolumeSize: 20
                  Encrypted: true
                  DeleteOnTermination: true
            - - DeviceName: /dev/xvdf
                Ebs:
                  VolumeType: gp3
                  VolumeSize: 20
                  Encrypted: true
                  DeleteOnTermination: true
        # Metadata contains the role's credentials. So only IMDSv2 is allowed, and containers with
        # their own network cannot read metadata.
        MetadataOptions:
          HttpEndpoint: enabled
          HttpTokens: required
          HttpPutResponseHopLimit: 1
        UserData:
          Fn::Base64: |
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
                  bin=${1:-/opt/bin}
                  mkdir -p "$bin"
                  work=$(mktemp -d "$bin/.install.XXXXXX")
                  trap 'rm -rf "$work"' EXIT

                  fetch() { # URL FILE
                  	case $1 in
                  	file://*) cp "${1#file://}" "$2" ;;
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
                  		echo "${2%%\?*} has SHA-256 $sum, not $3: not installed" >&2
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
        TagSpecifications:
          - ResourceType: volume
            Tags:
              - Key: quorumd:volumes
                Value: payments
  Group:
    Type: AWS::AutoScaling::AutoScalingGroup
    DependsOn:
      - ClientIngress
      - PeerIngress
      - AgentIngress
    DeletionPolicy: Delete
    # Another ClusterName creates another group. The old one keeps running with its data,
    # outside this stack.
    UpdateReplacePolicy: Retain
    # An update replaces one instance at a time and launches the new one first. The launch hook
    # completes when the new member votes, so no warmup is necessary. Never use
    # ReplaceRootVolume, because it would delete the data before the member has left.
    UpdatePolicy:
      AutoScalingInstanceRefresh:
        Strategy: Rolling
        Preferences:
          MinHealthyPercentage: 100
          MaxHealthyPercentage:
            Fn::FindInMap:
              - Sizes
              - Ref: Size
              - Percent
          InstanceWarmup: 0
          SkipMatching: false
    Properties:
      AutoScalingGroupName:
        Ref: ClusterName
      VPCZoneIdentifier:
        Ref: Subnets
      LaunchTemplate:
        LaunchTemplateId:
          Ref: LaunchTemplate
        Version:
          Fn::GetAtt:
            - LaunchTemplate
            - LatestVersionNumber
      # A minimum of Size would prevent Standby and detaching. Both lower the desired capacity.
      MinSize: "0"
      DesiredCapacity:
        Ref: Size
      MaxSize:
        Fn::FindInMap:
          - Sizes
          - Ref: Size
          - Surge
      HealthCheckType: EC2
      # An unhealthy instance must end without waiting for its replacement, which cannot join while
      # etcd is down. This overrides the account's setting launchBeforeTerminate. An update has its
      # own percentages.
      InstanceMaintenancePolicy:
        MinHealthyPercentage: 0
        MaxHealthyPercentage: 100
      LifecycleHookSpecificationList:
        - LifecycleHookName: up
          LifecycleTransition: autoscaling:EC2_INSTANCE_LAUNCHING
          HeartbeatTimeout: 300
          DefaultResult: ABANDON
        - LifecycleHookName: down
          LifecycleTransition: autoscaling:EC2_INSTANCE_TERMINATING
          HeartbeatTimeout: 300
          DefaultResult: ABANDON
      Tags:
        - Key: Name
          Value:
            Ref: ClusterName
          PropagateAtLaunch: true
  # The backups and the CA need this key, so it stays when the stack is deleted.
  SecretsKey:
    Type: AWS::KMS::Key
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Description:
        Fn::Sub: Encrypts the backups and the CA of the etcd cluster ${ClusterName}
      EnableKeyRotation: true
      # This is AWS's default: only a principal whose own policy allows it can use the key.
      KeyPolicy:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal:
              AWS:
                Fn::Sub: arn:${AWS::Partition}:iam::${AWS::AccountId}:root
            Action: kms:*
            Resource: '*'
    # If the bucket exists already, the rollback leaves no key behind.
    Metadata:
      CreatedAfter:
        Fn::If:
          - HasNewBucket
          - Ref: BackupBucket
          - nothing
  BackupBucket:
    Type: AWS::S3::Bucket
    Condition: HasNewBucket
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      BucketName: payments-backups
      # The nodes can delete and overwrite a backup, but not its old versions.
      VersioningConfiguration:
        Status: Enabled
      PublicAccessBlockConfiguration:
        BlockPublicAcls: true
        BlockPublicPolicy: true
        IgnorePublicAcls: true
        RestrictPublicBuckets: true
      LifecycleConfiguration:
        Rules:
          - Id: old-backups
            Status: Enabled
            # Do not delete the objects below successors/ and clusters/. They record which cluster continues with the
            # data of a backup. Without them, two clusters could continue with the same data.
            Prefix: etcd/snapshots/
            # No rule deletes a backup by its age, because the newest one of a stopped cluster grows old, too.
            ExpiredObjectDeleteMarker: true
            NoncurrentVersionExpiration:
              NoncurrentDays: 7
          - Id: old-log
            Status: Enabled
            # The agents delete the old log themselves, because only they know which part a snapshot needs.
            Prefix: etcd/log/
            ExpiredObjectDeleteMarker: true
            NoncurrentVersionExpiration:
              NoncurrentDays: 7
          - Id: uploads-that-were-cut-off
            Status: Enabled
            AbortIncompleteMultipartUpload:
              DaysAfterInitiation: 2
Outputs:
  GroupName:
    Value:
      Ref: Group
  SecurityGroup:
    Value:
      Fn::GetAtt:
        - MembersSecurityGroup
        - GroupId
  KmsKey:
    Value:
      Fn::GetAtt:
        - SecretsKey
        - Arn
