FROM apps
ARG VERSION
RUN echo "daemon off; user nobody nogroup; events {} http { access_log off; server { listen 80; return 200 '$VERSION/\$hostname\n'; } }" >/etc/nginx.conf
CMD ["nginx", "-c", "/etc/nginx.conf"]
