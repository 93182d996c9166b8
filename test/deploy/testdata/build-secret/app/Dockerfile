FROM box
RUN --network=none --mount=type=secret,id=token tr a-z A-Z </run/secrets/token >/proof
