FROM box
COPY run /run.sh
CMD ["sh", "/run.sh"]
