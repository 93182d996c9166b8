create table orders;
