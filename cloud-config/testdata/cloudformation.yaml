# aws cloudformation deploy --capabilities CAPABILITY_IAM --template-file ...
AWSTemplateFormatVersion: "2010-09-09"
Description: An etcd cluster in an Auto Scaling group, managed by quorumd
Parameters:
  ClusterName:
    Type: String
    Description: Name of the group and of its cluster. DO NOT CHANGE IT LATER, because another name creates another group
    AllowedPattern: ^[a-z]([a-z0-9-]{0,24}[a-z0-9])?$
    ConstraintDescription: The name must be a word of at most 26 lower-case letters, digits and hyphens. For another name, set certificates.ca and backup.url in quorumd.yaml, and generate this file again.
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
  Image:
    Type: AWS::EC2::Image::Id
    Description: AMI of Flatcar Container Linux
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
  BucketRequiresTls:
    Type: String
    Description: Whether the new bucket gets a policy that requires TLS. Use false if you manage its policy yourself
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
  HasBucketPolicy:
    Fn::And:
      - Fn::Equals:
          - Ref: CreateBackupBucket
          - "true"
      - Fn::Equals:
          - Ref: BucketRequiresTls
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
                    aws:ResourceTag/quorumd:volumes:
                      Ref: ClusterName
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
                    aws:ResourceTag/quorumd:volumes:
                      Ref: ClusterName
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
                  Fn::Sub: arn:${AWS::Partition}:s3:::quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}/backups/*
              - Sid: ListBackups
                Effect: Allow
                Action: s3:ListBucket
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:s3:::quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}
              - Sid: DeleteOldBackups
                Effect: Allow
                Action: s3:DeleteObject
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:s3:::quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}/backups/snapshots/*
              - Sid: DeleteOldLog
                Effect: Allow
                Action: s3:DeleteObject
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:s3:::quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}/backups/log/*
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
                      - Fn::Sub: arn:${AWS::Partition}:s3:::quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}
                      - Fn::Sub: arn:${AWS::Partition}:s3:::quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}/backups/*
              - Sid: SecretsWithEarlierKeys
                Effect: Allow
                Action: kms:Decrypt
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:kms:${AWS::Region}:${AWS::AccountId}:key/*
                Condition:
                  StringLike:
                    kms:EncryptionContext:PARAMETER_ARN:
                      - Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/quorumd/${ClusterName}/ca
              - Sid: ReadCertificateAuthority
                Effect: Allow
                Action: ssm:GetParameter
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/quorumd/${ClusterName}/ca
              - Sid: CreateCertificateAuthority
                Effect: Allow
                Action: ssm:PutParameter
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/quorumd/${ClusterName}/ca
                Condition:
                  StringNotEquals:
                    ssm:Overwrite: "true"
              - Sid: StateOfCertificateAuthority
                Effect: Allow
                Action:
                  - ssm:GetParameter
                  - ssm:PutParameter
                Resource:
                  Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/quorumd/${ClusterName}/ca-state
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
      FromPort: 2379
      ToPort: 2379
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
        ImageId:
          Ref: Image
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
          Fn::Base64:
            Fn::Join:
              - ""
              - - |-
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
                            "source": "data:;base64,
                - Fn::Base64:
                    Fn::Join:
                      - ""
                      - - 'certificates.ca: /quorumd/'
                        - Ref: ClusterName
                        - |-
                          /ca
                          backup.url: s3://
                        - Fn::Sub: quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}
                        - "/backups\nbackup.log.every: 10s\nbackup.log.keep: 7d\nbackup.compress: true\nbackup.keep: 8\nbackup.keep_hourly: 24\nbackup.keep_daily: 30\nbackup.kms_key: "
                        - Fn::GetAtt:
                            - SecretsKey
                            - Arn
                        - "\ncertificates.kms_key: "
                        - Fn::GetAtt:
                            - SecretsKey
                            - Arn
                        - |2

                          etcd.volume: /dev/xvdf
                - |
                  "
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
        TagSpecifications:
          - ResourceType: volume
            Tags:
              - Key: quorumd:volumes
                Value:
                  Ref: ClusterName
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
          SkipMatching: true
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
        - LifecycleHookName: quorumd-launch
          LifecycleTransition: autoscaling:EC2_INSTANCE_LAUNCHING
          HeartbeatTimeout: 300
          DefaultResult: ABANDON
        - LifecycleHookName: quorumd-terminate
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
      BucketName:
        Fn::Sub: quorumd-${ClusterName}-${AWS::AccountId}-${AWS::Region}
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
            Prefix: backups/snapshots/
            # No rule deletes a backup by its age, because the newest one of a stopped cluster grows old, too.
            ExpiredObjectDeleteMarker: true
            NoncurrentVersionExpiration:
              NoncurrentDays: 7
          - Id: old-log
            Status: Enabled
            # The agents delete the old log themselves, because only they know which part a snapshot needs.
            Prefix: backups/log/
            ExpiredObjectDeleteMarker: true
            NoncurrentVersionExpiration:
              NoncurrentDays: 7
          - Id: uploads-that-were-cut-off
            Status: Enabled
            AbortIncompleteMultipartUpload:
              DaysAfterInitiation: 2
  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    Condition: HasBucketPolicy
    Properties:
      Bucket:
        Ref: BackupBucket
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: RequireTLS
            Effect: Deny
            Principal: '*'
            Action: s3:*
            Resource:
              - Fn::Sub: arn:${AWS::Partition}:s3:::${BackupBucket}
              - Fn::Sub: arn:${AWS::Partition}:s3:::${BackupBucket}/*
            Condition:
              Bool:
                aws:SecureTransport: "false"
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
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
