"""Looks at the account of a trial with boto3, which shares no code with the trial.

list               prints a line for each resource, with all its properties
agents NAME        writes what the agents of a cluster write
look-alikes NAME   creates resources of others, whose names and tags resemble those of the trial NAME
"""
import json
import sys

import boto3

ec2, groups, stacks, iam, kms, dns, s3, ssm = map(
    boto3.client, ["ec2", "autoscaling", "cloudformation", "iam", "kms", "route53", "s3", "ssm"]
)


def resources():
    for kind in ["Vpcs", "Subnets", "InternetGateways", "RouteTables", "SecurityGroups", "KeyPairs", "LaunchTemplates", "Volumes"]:
        method = "describe" + "".join("_" + c.lower() if c.isupper() else c for c in kind)
        # moto never frees the address of a terminated instance.
        yield kind, [item | {"AvailableIpAddressCount": 0} for item in getattr(ec2, method)()[kind]]
    yield "Instances", [i for r in ec2.describe_instances()["Reservations"] for i in r["Instances"] if i["State"]["Name"] != "terminated"]
    yield "Groups", groups.describe_auto_scaling_groups()["AutoScalingGroups"]
    yield "Stacks", stacks.describe_stacks()["Stacks"]
    yield "Profiles", iam.list_instance_profiles()["InstanceProfiles"]
    yield "Roles", [[r, iam.list_role_policies(RoleName=r["RoleName"])["PolicyNames"]] for r in iam.list_roles()["Roles"]]
    keys = [kms.describe_key(KeyId=k["KeyId"])["KeyMetadata"] for k in kms.list_keys()["Keys"]]
    yield "Keys", [k for k in keys if k["KeyState"] != "PendingDeletion" and not k["Description"].startswith("Default")]  # AWS's own
    yield "Zones", [[z, dns.list_resource_record_sets(HostedZoneId=z["Id"])["ResourceRecordSets"]] for z in dns.list_hosted_zones()["HostedZones"]]
    yield "Buckets", [[b["Name"], s3.list_object_versions(Bucket=b["Name"]).get("Versions")] for b in s3.list_buckets()["Buckets"]]
    yield "Parameters", [p["Name"] for p in ssm.describe_parameters(MaxResults=50)["Parameters"] if not p["Name"].startswith("/aws/")]


def tagged(kind, tags):
    return [{"ResourceType": kind, "Tags": [{"Key": k, "Value": v} for k, v in tags.items()]}]


def backups(name):
    return f"quorumd-{name}-123456789012-us-east-1"


def agents(name, objects=1):
    for parameter in ["ca", "ca-state", "backup-key"]:
        ssm.put_parameter(Name=f"/quorumd/{name}/{parameter}", Value="secret", Type="String")
    for _ in range(2):
        s3.put_object(Bucket=backups(name), Key="backups/snapshots/1", Body=b"1")
    s3.delete_object(Bucket=backups(name), Key="backups/snapshots/1")
    s3.create_multipart_upload(Bucket=backups(name), Key="backups/snapshots/2")
    for i in range(int(objects)):
        s3.put_object(Bucket=backups(name), Key=f"backups/log/{i}", Body=b"1")
    ec2.create_volume(AvailabilityZone="us-east-1a", Size=20, TagSpecifications=tagged("volume", {"quorumd:volumes": name}))
    domain = f"{name}.quorumd.internal."
    [zone] = [z["Id"] for z in dns.list_hosted_zones()["HostedZones"] if z["Name"] == domain]
    record = {"Name": domain, "Type": "A", "TTL": 10, "ResourceRecords": [{"Value": "10.0.0.1"}]}
    dns.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]})


def look_alikes(trial):
    for i, name in enumerate([trial + "2", trial[:-1], "my-" + trial]):
        tags = {"Name": trial, "quorumd-trial": name, "trial": trial}
        vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16", TagSpecifications=tagged("vpc", tags))["Vpc"]["VpcId"]
        subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.0.0.0/24", TagSpecifications=tagged("subnet", tags))["Subnet"]["SubnetId"]
        gateway = ec2.create_internet_gateway(TagSpecifications=tagged("internet-gateway", tags))["InternetGateway"]
        ec2.attach_internet_gateway(VpcId=vpc, InternetGatewayId=gateway["InternetGatewayId"])
        ec2.create_security_group(GroupName=trial, Description=trial, VpcId=vpc, TagSpecifications=tagged("security-group", tags))
        ec2.create_key_pair(KeyName=name, KeyType="ed25519")
        machine = {"ImageId": "ami-000000a2", "InstanceType": "m7i.large", "UserData": "e30="}
        ec2.run_instances(MinCount=1, MaxCount=1, SubnetId=subnet, TagSpecifications=tagged("instance", tags), **machine)
        ec2.create_launch_template(LaunchTemplateName=f"quorumd-{i}", LaunchTemplateData=machine, TagSpecifications=tagged("launch-template", tags))
        groups.create_auto_scaling_group(
            AutoScalingGroupName=name, MinSize=1, MaxSize=1, VPCZoneIdentifier=subnet, LaunchTemplate={"LaunchTemplateName": f"quorumd-{i}", "Version": "1"}
        )
        for stack in ["base", "group"]:
            stacks.create_stack(StackName=f"quorumd-{stack}-{name}", TemplateBody='{"Resources": {}}')
        iam.create_role(RoleName=name, Path=f"/{name}/", AssumeRolePolicyDocument="{}")
        iam.create_instance_profile(InstanceProfileName=name, Path=f"/{name}/")
        iam.add_role_to_instance_profile(InstanceProfileName=name, RoleName=name)
        kms.create_key(Description="Encrypts the backups and the CA of the etcd cluster " + name)
        dns.create_hosted_zone(Name=f"{name}.quorumd.internal.", CallerReference=name)
        for bucket in [backups(name), name + "-mailbox"]:
            s3.create_bucket(Bucket=bucket)
        agents(name)


def show():
    print("\n".join(sorted(f"{kind} {json.dumps(item, default=str, sort_keys=True)}" for kind, items in resources() for item in items)))


{"list": show, "agents": agents, "look-alikes": look_alikes}[sys.argv[1]](*sys.argv[2:])
