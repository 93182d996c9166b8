FROM box
COPY code /
RUN env >/build-environment
