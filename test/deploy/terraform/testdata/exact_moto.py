"""Runs moto_server with stacks that behave as those of AWS, where the trial depends on it."""
import json

from moto.cloudformation import models, parsing, responses
from moto.kms.models import KmsBackend
from moto.route53.models import Route53Backend
from moto.server import main


def after(owner, name, more):
    """Lets a method also call more, with its object and its result."""
    method = getattr(owner, name)

    def both(self, *args, **kwargs):
        result = method(self, *args, **kwargs)
        more(self, result)
        return result

    setattr(owner, name, both)


def policy_as_text(_, key):
    """KMS cannot describe the key of a stack otherwise."""
    if isinstance(key.policy, dict):
        key.policy = json.dumps(key.policy)


def full_name(_, zone):
    """The name of a zone ends with a dot, also if a stack has created it."""
    zone.name = zone.name.rstrip(".") + "."


def complete(change_set, _):
    """A change set also sets the outputs and the defaults."""
    resources = change_set.stack.resource_map
    change_set.stack.output_map = parsing.OutputMap(resources, change_set.template_dict, change_set.stack.stack_id)
    for name, parameter in change_set.template_dict["Parameters"].items():
        if name not in resources.input_parameters:
            resources.input_parameters[name] = parameter["Default"]


def retain(change_set, _):
    """moto would delete the bucket and the key together with their stack."""
    for resource in change_set.template_dict["Resources"].values():
        if resource.get("DeletionPolicy") == "RetainExceptOnCreate":
            resource["DeletionPolicy"] = "Retain"


after(Route53Backend, "create_hosted_zone", full_name)
after(KmsBackend, "create_key", policy_as_text)
after(models.ChangeSet, "__init__", retain)
after(models.ChangeSet, "apply", complete)
# AWS accepts a change set without changes.
responses.CloudFormationResponse._validate_different_update = lambda *_: None
main()
