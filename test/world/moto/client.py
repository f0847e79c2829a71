"""Makes calls with boto3. Each line of the input is a call, and each line of the output its result."""

import functools
import hashlib
import json
import sys

import boto3
import jmespath

client = functools.cache(boto3.client)

for line in sys.stdin:
    call = json.loads(line)
    try:
        out = getattr(client(call["Service"]), call["Method"])(**json.loads(call["Arguments"]))
        if "Body" in out:
            out["Body"] = hashlib.sha256(out["Body"].read()).hexdigest()
        found = jmespath.search(call["Query"], json.loads(json.dumps(out, default=str)))
        values = [] if found is None else found if isinstance(found, list) else [found]
        result = {"Values": [str(v) for v in values]}
    except Exception as e:
        result = {"Error": repr(e)}
    print(json.dumps(result), flush=True)
